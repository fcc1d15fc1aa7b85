package finding

import (
	"cmp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReword(t *testing.T) {
	for text, want := range map[string]string{
		"group shop has no revision 9; see 'nodectl group history shop'":     "shop has no revision 9; see 'appctl history -p shop'",
		"run 'nodectl group restore GROUP --to NODE' or 'nodectl group set'": "run 'appctl restore -p shop --to NODE' or 'appctl deploy'",
		"see 'nodectl logs --container shop-web-app-2'":                      "see 'appctl logs -p shop web-app'",
		"group shop-old has it; run 'nodectl group rename shop-old shop'":    "",
		"run 'nodectl credentials NAME --group shop --exec'":                 "",
		"run 'nodectl group status shop --wait'":                             "",
	} {
		require.Equal(t, cmp.Or(want, text), Reword(text, "shop"))
	}
}

func FuzzStoredTextLosesNothing(f *testing.F) {
	f.Add("it is 100% full; see 'sudo du -xh /var', or run 'appctl logs -p shop  web' and 'nodectl nodes'.")
	f.Add("'appctl deploy' takes that; '' is empty")
	f.Add("'sudo  x' 'appctl logs -p  web'")
	f.Fuzz(func(t *testing.T, text string) {
		want := strings.TrimPrefix(text, "; ")
		require.Equal(t, want, strings.TrimPrefix(Finding{}.WithStoredText(text, "").Error(), "; "))
		for _, found := range FromEarlierNode([]string{text, "workload " + text}, map[string]string{text: text}, nil) {
			next, _ := found.Next()
			require.NotEmpty(t, next.Program)
		}
	})
}
