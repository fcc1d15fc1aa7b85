package autoupdate

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/egress"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAnOpenCopyIsWarnedOfUntilItIsConfined(t *testing.T) {
	store := storetest.Start(t).Client()
	put := func(key, value string) {
		_, err := store.Put(t.Context(), key, value)
		require.NoError(t, err)
	}
	put(layout.Coordinator, "a")
	u := autoUpdater{store: store, replica: Replica{Name: "a"}}
	findingsAt := func(number int, label string) []finding.Finding {
		web := project.Placement{Name: "web"}
		text := project.Manifest{Compose: project.Format, Services: []project.Entry{{Placement: web, DefinitionID: label}}}.Encode()
		r := rollout.Revision{Number: number, Digest: rollout.Digest(text), Services: []project.Placement{web}}
		plain, err := json.Marshal(project.Service{Name: "web"}.WithEgress(label))
		require.NoError(t, err)
		put(string(keys.Definition("staging", label)), string(project.Pack(plain)))
		put(string(keys.Document("staging", r.Digest)), string(text))
		put(string(keys.Terms("staging")), records.Encode(project.Terms{Causes: map[int]project.Cause{number: {CopyOf: "shop"}}}))
		put(layout.Specs+"staging", records.Encode(rollout.Group{Revisions: []rollout.Revision{r}}))
		put(layout.GroupRollouts+"staging", records.Encode(rollout.Rollout{Stable: r, Target: r, Phase: rollout.Done}))
		require.NoError(t, u.round(t.Context(), time.Now()))
		m, err := records.Load(t.Context(), store, false)
		require.NoError(t, err)
		return finding.FromStoredWarnings(m.Warnings["staging"], "staging")
	}
	for range 2 { // the second round reads no definition
		found := findingsAt(1, egress.NoMetadata)
		require.Len(t, found, 1)
		require.Regexp(t, "it is a copy of shop, .*'appctl deploy.*' confines it", found[0].Line())
	}
	require.Empty(t, findingsAt(2, egress.Confined))
}
