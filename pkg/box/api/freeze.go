package api

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/containerd/errdefs"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/freezer"
)

// freeze is not Docker's. Package freezer describes it, and backups call it.
func (a *API) freeze(w http.ResponseWriter, r *http.Request) error {
	var containers []*engine.Container
	for _, id := range r.URL.Query()["id"] {
		c, err := a.Engine.Find(id)
		if err != nil && !errdefs.IsNotFound(err) {
			return err
		}
		if err == nil && !slices.Contains(containers, c) {
			containers = append(containers, c)
		}
	}
	conn, in, err := http.NewResponseController(w).Hijack() // hijack's connection would delay the thaw for a slow reader
	if err != nil {
		return fmt.Errorf("cannot hijack the connection: %w", err)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(r.Context()))
	defer cancel()
	go func() {
		_, _ = io.Copy(io.Discard, in) // any end of the connection ends the freeze
		cancel()
	}()
	_, _ = io.WriteString(conn, "HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n") // the first report fails too
	a.Engine.Freeze(ctx, containers, func(report freezer.Report) {
		_ = conn.SetWriteDeadline(time.Now().Add(time.Second)) // if this fails, so does the write
		if err := json.NewEncoder(conn).Encode(report); err != nil {
			cancel()
		}
		if report.Stage == freezer.Thawed {
			_ = conn.Close() // there is nobody to tell
		}
	})
	return nil
}
