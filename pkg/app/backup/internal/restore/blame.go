package restore

import (
	"errors"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/diskspace"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/restic"
)

// unloaded is the failure of a running instance to load a dump.
type unloaded struct{ error }

func (u unloaded) Unwrap() error { return u.error }

// isFaultOfData reports whether a failure is due to the snapshot, and not to the node, the network or a timeout.
func isFaultOfData(err error) bool {
	if errors.As(err, new(Hindrance)) || errors.Is(err, diskspace.ErrNoSpace) || errors.Is(err, operation.ErrStopped) {
		return false
	}
	isRejected := errors.As(err, new(unloaded)) || errors.As(err, new(unstarted))
	isDamaged := errors.Is(err, restic.ErrDamaged) || errors.Is(err, restic.ErrInconsistent)
	return isRejected || isDamaged || errors.As(err, new(gap))
}
