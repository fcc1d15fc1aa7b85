package repository

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestTheDefaultResticStoresNoDeviceNumberOfAView(t *testing.T) {
	require.NotEmpty(t, featuresForViews(project.Image{Name: project.DefaultRestic}), "see whether 'restic features' of the new release lists it")
	require.NotEmpty(t, featuresForViews(project.Image{Name: project.FormerRestic}))
	require.Empty(t, featuresForViews(project.Image{Name: "restic/restic:latest"}))
}
