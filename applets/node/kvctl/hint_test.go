package kvctl

import (
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestADiskQuotaIsNoReasonToDeleteKeys(t *testing.T) {
	full := &os.PathError{Op: "write", Path: "snapshot.db", Err: syscall.EDQUOT}
	require.Empty(t, hint(full))
	require.Empty(t, hint(status.Errorf(codes.ResourceExhausted, "cannot save a snapshot: %v", full)))
}
