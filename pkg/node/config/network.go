package config

import (
	"github.com/corebox-os/corebox/pkg/node/internal/network"
)

// cards returns the node's network cards, or nil offline.
func (l *loader) cards() network.Cards {
	if l.Cards == nil {
		return nil
	}
	return l.Cards()
}
