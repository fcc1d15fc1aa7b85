package mount

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/mount"
)

// runNFSHelper has mount.nfs look up the server and choose a version of the protocol.
func runNFSHelper(r mount.Request) error {
	args := []string{"mount.nfs", "-t", r.Type, fmt.Sprint("--flags=", r.Options.Flags), "-o", r.Options.Data, "--", r.Source, r.Target}
	out, err := (&exec.Cmd{Path: "/proc/self/exe", Args: args}).CombinedOutput()
	if _, reason, ok := strings.Cut(string(out), r.Target+": "); ok && err != nil {
		return errors.New(strings.TrimSpace(reason))
	}
	return err
}
