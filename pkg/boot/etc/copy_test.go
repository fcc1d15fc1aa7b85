package etc

import (
	"errors"
	"io/fs"
	"os"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestACopyWithTheWrongOwnerIsNotSetUserID(t *testing.T) {
	need.Root(t)
	t.Chdir(t.TempDir())
	for _, err := range []error{os.Chmod(".", 0o777), os.WriteFile("from", nil, 0o644), unix.Chmod("from", 0o4755)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	result := make(chan error)
	go func() {
		runtime.LockOSThread()   // for good, so that the thread ends with the goroutine
		_ = unix.Setfsuid(12345) // which takes CAP_CHOWN from this thread; it reports no error
		result <- copyEntry("to", "from")
	}()
	failure := <-result
	info, err := os.Stat("to")
	if !errors.Is(failure, fs.ErrPermission) || err != nil {
		t.Fatalf("the copy returned %v, and left %v", failure, err)
	}
	if info.Mode() != 0o600 {
		t.Errorf("the copy has the mode %v", info.Mode())
	}
}
