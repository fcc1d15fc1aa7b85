package overview

import (
	"cmp"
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
