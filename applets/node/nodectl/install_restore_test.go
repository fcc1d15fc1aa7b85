package nodectl

import (
	"flag"
	"testing"

	"github.com/stretchr/testify/require"
	ucli "github.com/urfave/cli/v2"
)

func TestANodeThatHasRehearsedTakesNoRealRecovery(t *testing.T) {
	flags := flag.NewFlagSet("install", flag.ContinueOnError)
	isRehearsal := flags.Bool("rehearse", false, "")
	r := &restoreVerb{installVerb: installVerb{ctx: ucli.NewContext(nil, flags, nil)}}
	_, err := r.checkBegun(map[string]string{"rehearsed": "yes"})
	require.ErrorContains(t, err, "nodectl reset")
	*isRehearsal = true
	_, err = r.checkBegun(map[string]string{"rehearsed": "yes"})
	require.NoError(t, err)
}
