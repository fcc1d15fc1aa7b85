//go:build !client

package provision

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/errcode"
)

func TestANodeThatWasNotAskedRefusesALockoutWithoutConsent(t *testing.T) {
	n := groupNode(t, coreWith("own", ""))
	n.write(keys+"core", publicKey+" ann\n")
	config := fmt.Sprintf("storage: {files: [{path: %score, overwrite: true, contents: {inline: %q}}]}", keys, thirdKey)
	how := n.losses("keys", config).Lockouts()[0]

	trial := trialOf("keys", config)
	trial.IsUnchecked = true
	require.ErrorIs(t, n.TryGroups(t.Context(), trial), errcode.NeedsConsent)
	require.Equal(t, []string{how}, n.losses("keys", config).Lockouts(), "nothing has changed")

	trial = trialOf("keys", config)
	trial.IsUnchecked, trial.Agreed = true, []string{fmt.Sprintf("%x", sha256.Sum256([]byte(how)))}
	require.NoError(t, n.TryGroups(t.Context(), trial))
}

func TestASharedTrialNamesTheGroupOfAFailedUnit(t *testing.T) {
	n := groupNode(t, "")
	n.Output = func(...string) (string, error) {
		return "Id=a.service\nLoadState=loaded\nActiveState=failed\nResult=exit-code\n", nil
	}
	err := n.TryGroups(t.Context(), trialOf("motd", oneFile("/etc/a", "a"), "web", service))
	require.ErrorContains(t, err, "a.service failed")
	require.Equal(t, "web", errcode.CauseOf(err).Group)
}
