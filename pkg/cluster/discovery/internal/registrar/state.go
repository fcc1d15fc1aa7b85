package registrar

import "github.com/corebox-os/corebox/pkg/model/service"

// A State is a declared service with its health.
type State struct {
	Name    string            `json:"service"`
	ID      string            `json:"id"`
	Port    uint16            `json:"port"`
	Unit    string            `json:"unit,omitempty"` // the health gate reads it
	Check   service.CheckKind `json:"check"`
	Passing bool              `json:"passing"`
	Problem string            `json:"problem,omitempty"` // the last check's error
	Drained bool              `json:"drained,omitempty"` // it stays out of the store even while it passes
}
