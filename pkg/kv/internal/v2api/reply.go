package v2api

import (
	"encoding/json"
	"mime"
	"net/http"
)

// maxJSON is the largest body of a request about members, users or roles.
const maxJSON = 1 << 20

// reply answers with JSON.
func reply(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(body) // a client that has gone needs none
}

// refuse answers with what is wrong, where it is not about keys.
func refuse(w http.ResponseWriter, status int, message string) {
	reply(w, status, map[string]string{"message": message})
}

// decode reads a body of JSON, or answers why it does not.
func decode(w http.ResponseWriter, r *http.Request, body any) bool {
	kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if kind != "application/json" {
		refuse(w, http.StatusUnsupportedMediaType, "Bad Content-Type "+kind+", accept application/json")
		return false
	}
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxJSON)).Decode(body); err != nil {
		refuse(w, http.StatusBadRequest, err.Error())
		return false
	}
	return true
}
