package box

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestARefusalIsNotJudgedByItsText(t *testing.T) {
	refuse := func(server string, status int, message string) error {
		body := io.NopCloser(strings.NewReader(`{"message":"` + message + `"}`))
		return refusal(&http.Response{StatusCode: status, Header: http.Header{"Server": {server}}, Body: body})
	}
	require.ErrorContains(t, refuse("Libpod/5.4.2 (linux)", http.StatusNotFound, "Not Found"), "does not support migration")
	require.EqualError(t, refuse("", http.StatusForbidden, "denied"), "Error response from daemon: denied")
	require.EqualError(t, refuse("corebox", http.StatusNotFound, "No such container: page not found"), "Error response from daemon: No such container: page not found")
}
