package nodectl

import (
	"strings"
	"testing"

	ucli "github.com/urfave/cli/v2"
)

func TestApprovalGrantsOnlyWhatIsAskedFor(t *testing.T) {
	for _, flags := range []string{"", "--erase", "--replica", "--disk size>=100G"} {
		app := &ucli.App{Flags: approvalFlags(), Action: func(ctx *ucli.Context) error {
			a, err := approvalOf(ctx, 1)
			if a.Erase != (flags == "--erase") || a.Replica != (flags == "--replica") {
				t.Errorf("%q approves %+v", flags, a)
			}
			return err
		}}
		if err := app.Run(strings.Fields("approve " + flags)); err != nil {
			t.Errorf("%q: %v", flags, err)
		}
	}
}
