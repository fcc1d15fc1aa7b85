package spec

import (
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"
)

// text/template has no error value for an unknown field, so checkTag reads its text. This fails if Go rewords it.
func TestOnlyATagThatFitsNoContainerIsRefused(t *testing.T) {
	check := func(tag string) error { return checkTag(container.LogConfig{Config: map[string]string{"tag": tag}}) }
	require.ErrorContains(t, check("{{.Nmae}}"), "Nmae")
	require.Error(t, check("{{.Name"))

	const needsArguments = "{{index .ContainerArgs 2}}"
	_, err := LogSource{Config: map[string]string{"tag": needsArguments}}.Tag()
	require.Error(t, err)
	require.NoError(t, check(needsArguments))
}
