package provision

import (
	"strings"
	"testing"
	"time"
)

func TestAConfigFailsIfItsDiskIsNotMounted(t *testing.T) {
	const inactive = "ActiveState=inactive ConditionResult=no ConditionTimestampMonotonic="
	for _, target := range []string{"local-fs", "multi-user"} {
		for state, want := range map[string]string{
			"ActiveState=active": "",
			inactive + "0":       "var-data.mount is not mounted",
			inactive + "7":       "",
			inactive + "0 TriggeredBy=data.automount": "",
		} {
			n := groupNode(t, "")
			n.Output = func(command ...string) (string, error) {
				if command[len(command)-1] != "var-data.mount" {
					return "", nil
				}
				return "Id=var-data.mount\nLoadState=loaded\n" + strings.ReplaceAll(state, " ", "\n"), nil
			}
			unit := `[Mount]\nWhat=/dev/vdb\nWhere=/var/data\n[Install]\nWantedBy=` + target + `.target`
			trial := trialOf("disk", `systemd: {units: [{name: var-data.mount, enabled: true, contents: "`+unit+`"}]}`)
			trial.Settle = 100 * time.Millisecond
			if err := n.TryGroups(t.Context(), trial); want == "" {
				n.must(err)
			} else {
				n.fails(err, want)
			}
		}
	}
}
