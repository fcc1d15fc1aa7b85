//go:build !client

package provision

import (
	"context"
	"os"
	"time"

	"github.com/corebox-os/corebox/pkg/node/internal/guestrpc"
	"github.com/corebox-os/corebox/pkg/node/internal/network"
	"github.com/corebox-os/corebox/pkg/node/source"
)

// The methods in this file reach the devices of the running node.

func (n *Node) localDrives() (source.Data, error) {
	n.settle()
	found, err := source.EnableIDE("/sys")
	n.warn(err)
	if found {
		n.settle()
	}
	return source.Drives()
}

func (n *Node) localCards() (network.Cards, error) {
	n.settle()
	return network.LocalCards()
}

// azureDisc waits, because Hyper-V offers its drives one by one.
func (n *Node) azureDisc(ctx context.Context) (text []byte, err error) {
	poll(ctx, 30*time.Second, func() bool {
		text, err = source.AzureDisc()
		return text != nil
	})
	return text, err
}

// guestInfo returns a function that connects at its first call. The connection ends with the process.
func (n *Node) guestInfo() func(name string) (string, error) {
	var conn *os.File
	return func(name string) (_ string, err error) {
		if conn == nil {
			_ = n.Run("modprobe", "vmw_vsock_vmci_transport") // without it, Dial fails
			n.settle()
			conn, err = guestrpc.Dial()
		}
		if err != nil {
			return "", err
		}
		return guestrpc.Get(conn, name)
	}
}
