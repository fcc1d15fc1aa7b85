//go:build client

package objects

import (
	"context"
	"errors"
	"io"
	"time"
)

// The client lists and verifies backups, and writes none.

func diskSpace(string) (free, total uint64, err error)                 { return 0, 0, errors.ErrUnsupported }
func (*directory) Put(context.Context, string, io.Reader, int64) error { return errors.ErrUnsupported }
func (*directory) Delete(context.Context, string) error                { return errors.ErrUnsupported }
func (*directory) Sweep(context.Context, func(string, time.Time) bool) error {
	return errors.ErrUnsupported
}
