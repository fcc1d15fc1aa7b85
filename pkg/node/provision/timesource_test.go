package provision

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestACloudsOwnTimeSource(t *testing.T) {
	n := newNode(t)
	require.NoError(t, n.WriteTimeSource())
	require.False(t, n.exists(timeSourceFile))
	n.write("/sys/class/dmi/id/sys_vendor", "Amazon EC2\n")
	require.NoError(t, n.WriteTimeSource())
	n.expect(timeSourceFile, "\nFallbackNTP=169.254.169.123 fd00:ec2::123\n")
	n.write("/proc/cmdline", "ignition.platform.id=azure")
	require.NoError(t, n.WriteTimeSource())
	n.expect(timeSourceFile, "\nFallbackNTP=127.0.0.123 ")
	n.write("/proc/cmdline", "ignition.platform.id=gce")
	require.NoError(t, n.WriteTimeSource())
	n.expect(timeSourceFile, "\nFallbackNTP=metadata.google.internal\n")
}
