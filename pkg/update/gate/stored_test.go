package gate

import "testing"

func TestAScriptThatWorkedUnderRelease090HasToWork(t *testing.T) {
	for worked, want := range map[bool]string{false: kept, true: "rejected: check shop: exit status 1"} {
		h := newHost(t)
		old := h.capture()
		old.Works["check shop"], old.Works["script shop"] = false, worked
		h.write("/etc/corebox/health.d/shop", "#!/bin/sh\nv=6\ntest x$v != x6")
		h.reboot(old)
		wantOutcome(t, h, want)
	}
}
