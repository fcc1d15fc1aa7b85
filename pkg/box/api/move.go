package api

import (
	"net/http"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/move"
)

// send moves or copies a container to another engine, which is at the other end of the
// connection. These two, and cancelMove, are not Docker's; `box migrate` calls them.
func (a *API) send(w http.ResponseWriter, r *http.Request, c *engine.Container) error {
	order := move.Order{To: r.FormValue("to"), Copy: flag(r, "copy"), Name: r.FormValue("name"), Live: flag(r, "live"), Transfer: r.FormValue("transfer")}
	if order.Transfer != "" && !engine.IsID(order.Transfer) {
		return invalid("invalid transfer ID %q", order.Transfer)
	}
	conn, err := hijack(w, r, true)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := a.mover.Send(c, order, conn); err != nil {
		a.Log.WithError(err).WithField("container", c.Record().ID).Warn("outgoing migration failed")
	}
	return nil
}

func (a *API) receive(w http.ResponseWriter, r *http.Request) error {
	conn, err := hijack(w, r, true)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := a.mover.Receive(a.Engine.Context(), conn); err != nil {
		a.Log.WithError(err).Warn("incoming migration failed")
	}
	return nil
}

// cancelMove lets a container be here that the other side may have, too: a person knows that it
// has not.
func (a *API) cancelMove(w http.ResponseWriter, r *http.Request) error {
	return a.done(w, r, a.Engine.Stay)
}
