package entrance

import (
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// stuckFile is in memory, because the cause may be a full disk.
func stuckFile(l projectdir.Local) string {
	return filepath.Join(l.Root, project.RunDir, "stuck", l.Group)
}

// WhyStuck says what keeps the data of a halted application from going back, or returns "".
func WhyStuck(l projectdir.Local) string {
	if !IsHalted(l) {
		return ""
	}
	why, _ := os.ReadFile(stuckFile(l)) // without it, nothing is known to be in the way
	return string(why)
}

// SetStuck takes a cause without secrets, or "" when the data is going back again.
func SetStuck(l projectdir.Local, why string) error {
	if why == "" {
		return os.RemoveAll(stuckFile(l))
	}
	if err := os.MkdirAll(filepath.Dir(stuckFile(l)), 0o755); err != nil {
		return err
	}
	return atomicfile.Write(stuckFile(l), []byte(why), 0o600)
}
