package boot

import (
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/disk/kargs"
)

func TestSignedLineIgnoresWhatIsAppended(t *testing.T) {
	own, other := strings.Repeat("1", 64), strings.Repeat("2", 64)
	signed := "roothash=" + own + " quiet" + kargs.SignedEnd
	for _, added := range []string{
		"", "roothash=" + other, "corebox.dev corebox.break", "corebox.rescue", `" corebox.dev`, kargs.SignedEnd + " corebox.dev" + kargs.SignedEnd,
	} {
		line := splitCommandLine(signed+" "+added+"\n", true)
		options, err := ParseOptions(line.trusted)
		if err != nil || options.Root.String() != own || options != (Options{Root: options.Root}) {
			t.Errorf("with %q: %+v, %v", added, options, err)
		}
		if want := (commandLine{true, signed, strings.TrimSpace(added)}); line != want {
			t.Errorf("with %q: %+v", added, line)
		}
	}
}

func TestOtherLinesAreTrustedWhole(t *testing.T) {
	for line, uefi := range map[string]bool{"quiet -- corebox.dev": true, "quiet" + kargs.SignedEnd + " corebox.esp=1": false} {
		if got := splitCommandLine(line, uefi); got != (commandLine{trusted: line}) {
			t.Errorf("%q became %+v", line, got)
		}
	}
}
