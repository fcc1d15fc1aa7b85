package api

import "net/http"

// These routes are not Docker's. Upgrades call them.

func (a *API) retireContainer(w http.ResponseWriter, r *http.Request) error {
	return a.done(w, r, a.Engine.Retire)
}

func (a *API) unretireContainer(w http.ResponseWriter, r *http.Request) error {
	return a.done(w, r, a.Engine.Unretire)
}
