package inspect

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"time"

	"github.com/corebox-os/corebox/pkg/update/gate"
)

// This file lets `nodectl reboot` use the health gate of an update. The client keeps the baseline during the reboot.

const maxBaseline = 1 << 20

// A gateVerdict has no problem if the node works as it did in a baseline.
type gateVerdict struct {
	Problem string `json:"problem"`
}

func (s Server) baseline(ctx context.Context, _ url.Values, out *response[gate.Baseline]) error {
	b, err := gate.At(string(s.Root)).Capture(ctx)
	if err != nil {
		return err
	}
	return out.send(b)
}

func (s Server) compare(stall time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body := http.MaxBytesReader(w, r.Body, maxBaseline)
		stream(stall, func(ctx context.Context, _ url.Values, out *response[gateVerdict]) error {
			var b gate.Baseline
			if err := json.NewDecoder(body).Decode(&b); err != nil {
				return invalid("cannot read the baseline: %v", err)
			}
			if err := gate.At(string(s.Root)).Compare(ctx, b); err != nil {
				return out.send(gateVerdict{Problem: err.Error()})
			}
			return out.send(gateVerdict{})
		}).ServeHTTP(w, r)
	}
}
