package restore

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/diskspace"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/restic"
)

func TestOnlyItsOwnFaultsAreBlamedOnASnapshot(t *testing.T) {
	for _, err := range []error{unloaded{errors.New("syntax error")}, unstarted{errors.New("bad page")}, restic.ErrDamaged, gap("a table is missing")} {
		require.True(t, isFaultOfData(fmt.Errorf("db: %w", err)), err)
	}
	for _, err := range []error{nil, restic.ErrLocked, errors.New("connection refused"), unloaded{diskspace.ErrNoSpace}, unloaded{operation.TimedOut(time.Hour)}} {
		require.False(t, isFaultOfData(err), err)
	}
}
