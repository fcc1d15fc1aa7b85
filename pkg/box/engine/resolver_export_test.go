package engine

import "testing"

// UseHostResolver stands a file in for /etc/resolv.conf until the test ends.
func UseHostResolver(t *testing.T, path string) {
	before := hostResolvConf
	hostResolvConf = path
	t.Cleanup(func() { hostResolvConf = before })
}
