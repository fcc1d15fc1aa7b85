package takeover

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestClaim(t *testing.T) {
	// The disk is a plain file, which counts only once sysfs has its device.
	const device = "sys/class/block/vda/device"
	const files = `mkdir -p dev run/corebox ` + device + `; install -D /dev/null .` + sshdFile + `
		truncate -s 1M dev/vda; echo 8:0 >sys/class/block/vda/dev; echo 2048 >sys/class/block/vda/size; `
	for _, c := range []struct {
		script         string
		appears        time.Duration
		want, decision string
	}{
		{want: "/dev/vda] <nil>", decision: "vda"},
		{script: "rmdir " + device, appears: 20 * time.Second, want: "/dev/vda] <nil>", decision: "vda"},
		{script: "rmdir " + device, appears: time.Minute, want: "[] the live system does not see"},
		{script: "ln -s 'vdb vdc' ." + decisionLink, want: "[vdb vdc] <nil>", decision: "vdb vdc"},
		{script: "ln -s " + givenUp + " ." + decisionLink, want: "[] the time is up", decision: givenUp},
		{script: "rm ." + sshdFile, want: "[] the live system has taken a config"},
		{script: "mkdir ." + filepath.Dir(refusalFile) + "; echo no card >." + refusalFile, want: "[] the live system has refused"},
	} {
		r := rented{t: t, Server: Server{root: t.TempDir(), network: staticNetwork}}
		r.sh(files + c.script)
		synctest.Test(t, func(t *testing.T) {
			scan := time.AfterFunc(c.appears, func() { _ = os.MkdirAll(r.path(device), 0o755) }) // the result shows a failure
			defer scan.Stop()
			require.Contains(t, fmt.Sprint(r.claim(order{Disk: disk{Size: 1 << 20}})), c.want)
		})
		link, _ := os.Readlink(r.path(decisionLink)) // there may be none
		_, decision := filepath.Split(link)
		require.Equal(t, c.decision, decision, c.want)
	}
}
