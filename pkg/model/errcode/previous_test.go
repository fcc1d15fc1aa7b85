package errcode

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheTextsOfThePreviousReleaseGetCodes(t *testing.T) {
	for text, want := range map[string]Cause{
		"boxd is down": {Code: Other},
		"permission denied: the certificate of ann was revoked":                               {Code: Revoked},
		"not healthy in time: service db keeps restarting: it has exited with code 1":         {Crashed, "db"},
		"service db has exited with code 137, and one of its processes had run out of memory": {OutOfMemory, "db"},
		"service migrate has failed (exit code 3)":                                            {Crashed, "migrate"},
		"service web-2 is unhealthy: no such table":                                           {Unhealthy, "web-2"},
		"cannot get the image postgres:16 of service db: timeout":                             {NoImage, "db"},
		"the data of the snapshot does not work: the server has exited":                       {Code: BadSnapshot},
		"the rollout of 2 is halted because it failed on b: boxd keeps restarting":            {Code: Halted},
	} {
		require.Equal(t, want, CauseOf(Cause{}.Received(text)), text)
	}
}
