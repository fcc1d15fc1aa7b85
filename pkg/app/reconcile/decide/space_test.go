package decide

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestOldImagesGiveWayButNotThoseOfTheRunningAndTheLastGoodRevision(t *testing.T) {
	f := trialOf(service("web"))
	runs(f, f.Services[0])
	removed := func(purpose spec.Purpose, document, image string) (names []string) {
		f.Purpose, f.Document = purpose, document
		f.Services[0].Images = []project.Image{{Pinned: "db@1"}, {Pinned: image}}
		p := planOf(t, f)
		f.Record.Images = p.Record.Images
		for _, op := range p.Finish {
			if removal, is := op.(RemoveImages); is {
				names = append(names, removal.Names...)
			}
		}
		return names
	}
	removed(spec.Trial, "oldest", "web@10")
	removed(spec.Trial, "shared", "web@11")
	removed(spec.Trial, "good", "web@12")
	removed(spec.Trial, "running", "web@13")
	removed(spec.Trial, "failed", "web@14")
	removed(spec.Revert, "running", "web@13")
	removed(spec.Trial, "scaled", "web@13")
	f.Neighbours["blog"] = state.Neighbour{Record: state.Record{Images: []state.DocumentImages{{Images: []string{"web@11"}}}}}
	require.Empty(t, removed(spec.Recreate, "scaled", "web@13"), "there is free space")

	f.IsShortOfSpace = true
	require.Empty(t, removed(spec.Boot, "scaled", "web@13"))
	require.Equal(t, []string{"web@10", "web@14"}, removed(spec.Recreate, "scaled", "web@13"))
	require.Equal(t, []string{"web@10", "web@14"}, removed(spec.Recreate, "scaled", "web@13"), "what could not be removed is tried again")

	f.Record.Images = []state.DocumentImages{
		{Document: "old", Images: []string{"web@20"}},
		{Document: "good", Images: []string{"web@21"}},
		{Document: "bad", Images: []string{"web@22"}, WasDown: true},
		{Document: "worse", Images: []string{"web@23"}, WasDown: true},
	}
	require.Equal(t, []string{"web@20", "web@22"}, removed(spec.Recreate, "worst", "web@24"))
}
