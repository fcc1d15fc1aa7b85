//go:build client

package backend

import (
	"errors"
	"os"

	"go.etcd.io/bbolt"
)

// The client only checks snapshots, and gives the kernel no advice about their pages.

func mapStart(file *os.File, _ int) (mappedFile, error) { return os.Open(file.Name()) }

func forget(*bbolt.Tx)                          {}
func nearlyFull(*os.File, int) bool             { return false }
func lockFile(string, int) (*os.File, error)    { return nil, errors.ErrUnsupported }
func (*Backend) scanning() (done func())        { return func() {} }
func openMapped(path string) (*bbolt.DB, error) { return bbolt.Open(path, 0o600, options()) }
