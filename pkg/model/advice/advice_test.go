package advice

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestACommandIsWrittenInTheWordsOfTheOneThatWasTyped(t *testing.T) {
	staging := Words{Context: "staging", Project: []string{"-f", "staging.yaml"}}
	for want, got := range map[string]string{
		"'appctl restore -p shop --undo'":                          Words{}.Quote("restore", "shop", "--undo"),
		"'appctl ls'":                                              Words{}.Quote("ls", ""),
		"'nodectl group delete shop'":                              Words{OfNodectl: true}.Quote("rm", "shop"),
		"'appctl start -p shop db'":                                Words{OfNodectl: true}.Quote("start", "shop", "db"),
		"'appctl --context staging deploy -f staging.yaml --pull'": staging.Quote("deploy", "shop", "--pull"),
		"'appctl --context staging status -p shop'":                staging.Quote("status", "shop"),
	} {
		require.Equal(t, want, got)
	}
}
