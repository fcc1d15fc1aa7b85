package runtime

import "strings"

// freezeTries is for a host with cgroup v1. Its freezer needs each process to run once, and
// libcontainer thaws and gives up after a fraction of a second, which a busy host can exceed.
const freezeTries = 20

// freeze calls pause again while it fails in that way. libcontainer has no error value for it.
func freeze(pause func() error) (err error) {
	for range freezeTries {
		err = pause()
		if err == nil || !strings.HasSuffix(err.Error(), "unable to freeze") {
			break
		}
	}
	return err
}
