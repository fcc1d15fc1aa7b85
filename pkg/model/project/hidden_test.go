package project

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNamesAreNotHidden(t *testing.T) {
	s := Service{
		Name: "db", Data: []string{"./var/library"}, Images: []Image{{Name: "registry.example/postgres:17.2-alpine"}},
		Hidden: []string{"shop", "./var/library", "17.2", "postgres", "registry.example", "post", "postgres:password", "var_library"},
	}
	require.Equal(t, []string{"post", "postgres:password", "var_library"}, HiddenOf("my-shop", s))
}
