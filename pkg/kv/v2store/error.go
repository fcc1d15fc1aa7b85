package v2store

import (
	"encoding/json"
	"fmt"
	"net/http"
)

// A Code is the number of an error that v2 clients know.
type Code int

// The codes of etcd's documentation (Documentation/v2/errorcode.md) that can happen, and
// three that it left out: 110, 211 and 212.
const (
	KeyNotFound       Code = 100
	CompareFailed     Code = 101
	NotFile           Code = 102
	NotDir            Code = 104
	NodeExist         Code = 105
	RootReadOnly      Code = 107
	DirNotEmpty       Code = 108
	Unauthorized      Code = 110
	PrevValueRequired Code = 201
	TTLNaN            Code = 202
	IndexNaN          Code = 203
	InvalidField      Code = 209
	InvalidForm       Code = 210
	RefreshValue      Code = 211
	RefreshTTL        Code = 212
	RaftInternal      Code = 300
	LeaderElect       Code = 301
	WatcherCleared    Code = 400
	IndexCleared      Code = 401
)

// messages has the text of each Code. It is an array so that it costs nothing at a start.
var messages = [...]string{
	KeyNotFound:       "Key not found",
	CompareFailed:     "Compare failed",
	NotFile:           "Not a file",
	NotDir:            "Not a directory",
	NodeExist:         "Key already exists",
	RootReadOnly:      "Root is read only",
	DirNotEmpty:       "Directory not empty",
	Unauthorized:      "The request requires user authentication",
	PrevValueRequired: "PrevValue is Required in POST form",
	TTLNaN:            "The given TTL in POST form is not a number",
	IndexNaN:          "The given index in POST form is not a number",
	InvalidField:      "Invalid field",
	InvalidForm:       "Invalid POST form",
	RefreshValue:      "Value provided on refresh",
	RefreshTTL:        "A TTL must be provided on refresh",
	RaftInternal:      "Raft Internal Error",
	LeaderElect:       "During Leader Election",
	WatcherCleared:    "watcher is cleared due to etcd recovery",
	IndexCleared:      "The event in requested index is outdated and cleared",
}

func (c Code) String() string {
	if c >= 0 && int(c) < len(messages) && messages[c] != "" {
		return messages[c]
	}
	return fmt.Sprintf("error %d", int(c))
}

// Status returns the HTTP status that goes with the code.
func (c Code) Status() int {
	switch c {
	case KeyNotFound:
		return http.StatusNotFound
	case NotFile, DirNotEmpty:
		return http.StatusForbidden
	case Unauthorized:
		return http.StatusUnauthorized
	case CompareFailed, NodeExist:
		return http.StatusPreconditionFailed
	case RaftInternal, LeaderElect:
		return http.StatusInternalServerError
	}
	return http.StatusBadRequest
}

// An Error is what a v2 client gets instead of an event.
type Error struct {
	Code  Code
	Cause string // mostly the path that is to blame
	Index int64  // the store's revision; 0 when it has no part in it
}

func (e *Error) Error() string { return fmt.Sprintf("%v (%s)", e.Code, e.Cause) }

// MarshalJSON writes etcd's form.
func (e *Error) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		Code    Code   `json:"errorCode"`
		Message string `json:"message"`
		Cause   string `json:"cause,omitempty"`
		Index   int64  `json:"index"`
	}{e.Code, e.Code.String(), e.Cause, e.Index})
}
