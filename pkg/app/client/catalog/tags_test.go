package catalog

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAdviceOnATagHoldsForEachPullPolicy(t *testing.T) {
	web := project.Service{Images: []project.Image{{Name: "app:1"}}}
	db := project.Service{Images: []project.Image{{Name: "db:1"}}, Data: []string{"rows"}}
	require.Equal(t, "'appctl deploy --pull' takes that", finding.Finding{Remedy: adviseOnTag(Project{Services: []project.Service{web}}, web, false, 0)}.Error())
	require.Contains(t, finding.Finding{Remedy: adviseOnTag(Project{Services: []project.Service{web, db}}, web, false, 0)}.Error(), "--pull, which also updates the services with data")
	moved := project.Service{Images: []project.Image{{Name: "app:1", Pinned: "app@sha256:1"}}}
	require.Contains(t, finding.Finding{Remedy: adviseOnTag(Project{Services: []project.Service{moved, db}}, web, false, 0)}.Error(), "'appctl deploy --pull' takes that")
}

func TestOnlyTheFailedLookupsOfAutoUpdateAreRepeated(t *testing.T) {
	c := New(records.New(), nil)
	c.Warnings = map[string]map[string]string{"shop": {"image web": "connection refused", "image db": "its tag has moved"}}
	checks := map[string]TagCheck{"web": {Report: "connection refused", Code: errcode.NoLookup}, "db": {Report: "its tag has moved", Code: errcode.Other}}
	require.Equal(t, "[image web: connection refused]", fmt.Sprint(c.failedLookups("shop", checks)))
}
