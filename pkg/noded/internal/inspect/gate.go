package inspect

import (
	"context"
	"encoding/json"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/update/gate"
)

// This file lets `nodectl reboot` use the health gate of an update. The client keeps the baseline during the reboot.

func (s Server) baseline(ctx context.Context, _ none) (nodeapi.Baseline, error) {
	b, err := gate.At(string(s.Root)).Capture(ctx)
	if err != nil {
		return nil, err
	}
	return json.Marshal(b)
}

func (s Server) passGate(ctx context.Context, q nodeapi.Payload[nodeapi.Baseline]) (v nodeapi.GateVerdict, err error) {
	var b gate.Baseline
	if err := json.Unmarshal(q.Body, &b); err != nil {
		return v, invalid("cannot read the baseline: %v", err)
	}
	if err := gate.At(string(s.Root)).Compare(ctx, b); err != nil {
		v.Problem = err.Error()
	}
	return v, nil
}
