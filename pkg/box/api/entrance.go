package api

import "net/http"

// applyEntrance is not Docker's. Package entrance describes it, and upgrades call it.
func (a *API) applyEntrance(w http.ResponseWriter, r *http.Request) error {
	return noContent(w, a.Engine.Networks.ApplyEntrance(r.FormValue("group")))
}

// connections is not Docker's either.
func (a *API) connections(w http.ResponseWriter, r *http.Request) error {
	return reply(w, http.StatusOK, a.Engine.Networks.Connections(r.FormValue("group")))
}
