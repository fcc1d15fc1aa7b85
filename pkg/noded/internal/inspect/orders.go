package inspect

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// This file serves an upgrade that the cluster carries out. A replica takes the release and its order, and each node the driver's commands.

var errNoReplica = statusError{http.StatusMisdirectedRequest, errors.New("the node has no replica")}

func (s Server) commandUpdater(ctx context.Context, c nodeapi.UpdaterCommand, out *response[none]) error {
	if !slices.Contains([]string{"check", "cancel", "rollback"}, c.Verb) {
		return invalid("the verb must be check, cancel or rollback")
	}
	command := control.Command{Verb: c.Verb}
	if c.Verb == "rollback" {
		command.Reboot = urgency(true, c.Force)
	}
	out.deed.Detail = c.Verb
	status, err := s.updater().Do(ctx, command)
	if err != nil {
		return err
	}
	if c.Verb == "rollback" { // its outcome is an event of its own, after the reboot
		out.deed.Result = events.Started
	}
	out.deed.Detail += "; the node runs " + status.Running.Version
	return nil
}

// urgency returns a control.Command's Reboot.
func urgency(isNow, isForced bool) string {
	switch {
	case isForced:
		return "force"
	case isNow:
		return "now"
	}
	return ""
}

func (s Server) keepBundle(_ context.Context, upload nodeapi.BundleUpload, out *response[none]) error {
	if s.OrderUpgrade == nil {
		return errNoReplica
	}
	body := impatientReader{io.LimitReader(upload.Body, maxBundle), http.NewResponseController(out.w), s.stall}
	err := errcode.Busy.Mark(errors.New("the replica is receiving another release"))
	if s.keeping.TryLock() { // or two uploads could exceed the limit together
		err = blobstore.Store{Root: s.Root}.KeepBundle(upload.Digest, upload.Size, body)
		s.keeping.Unlock()
	}
	if err != nil {
		_, _ = io.Copy(io.Discard, body) // or the client would see only a broken connection
		return statusError{http.StatusConflict, err}
	}
	return nil
}

func (s Server) orderUpgrade(ctx context.Context, q nodeapi.Payload[upgrades.Request], out *response[upgrades.Orders]) error {
	if s.OrderUpgrade == nil {
		return errNoReplica
	}
	leaf := out.request.TLS.PeerCertificates[0]
	caller := upgrades.Caller{Name: leaf.Subject.CommonName, ID: leaf.Subject.SerialNumber, IsOperator: pki.HasRole(leaf, layout.Operator)}
	orders, err := s.OrderUpgrade(ctx, q.Body, caller)
	if err != nil {
		return statusError{http.StatusConflict, err}
	}
	return out.send(orders)
}
