package agent

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHasDefaultRoute(t *testing.T) {
	const local = "Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT\neth0 000200C0 00000000 0001 0 0 0 00FFFFFF 0 0 0\n"
	require.False(t, hasDefaultRoute(local))
	require.False(t, hasDefaultRoute(local+"* 00000000 00000000 0001 0 0 0 00000000 0 0 0"))
	require.True(t, hasDefaultRoute(local+"eth0 00000000 010200C0 0003 0 0 1024 00000000 0 0 0"))
}

func TestRepeatedComplaintIsReportedOnce(t *testing.T) {
	require.Equal(t, "no such host", cause("no such host\nno such host\nno such host\n"))
}
