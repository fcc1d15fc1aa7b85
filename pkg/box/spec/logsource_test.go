package spec

import (
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"
)

func TestOnlyATagThatFitsNoContainerIsRefused(t *testing.T) {
	check := func(tag string) error { return checkTag(container.LogConfig{Config: map[string]string{"tag": tag}}) }
	for _, tag := range []string{
		"{{.Nmae}}", "{{.ID}}/{{.Name.Nmae}}", "{{upper (lower .Nmae)}}", "{{.ContainerCreated.Nmae}}",
		"{{if .Nmae}}{{end}}", "{{with .Nmae}}{{end}}", "{{range .Nmae}}{{end}}", "{{$.Nmae}}", "{{(.Nmae).X}}", "{{index .ContainerArgs 2}}{{.Nmae}}",
	} {
		require.ErrorContains(t, check(tag), "Nmae", tag)
	}
	require.Error(t, check("{{.Name"))

	const needsArguments = "{{index .ContainerArgs 2}}"
	_, err := LogSource{Config: map[string]string{"tag": needsArguments}}.Tag()
	require.Error(t, err)
	for _, more := range []string{"", "{{.Name}}", "{{.ContainerLabels.team}}", "{{.ContainerCreated.Unix}}", "{{with .ExtraAttributes nil}}{{.team}}{{end}}"} {
		require.NoError(t, check(needsArguments+more), more)
	}
}
