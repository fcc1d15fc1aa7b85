package curl

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// net/http has no error value for a response that is not HTTP, so classify reads its text. This fails if Go rewords it.
func TestAResponseThatIsNotHTTP(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if !assert.NoError(t, err) {
			return
		}
		defer func() { _ = conn.Close() }()
		_, _ = io.WriteString(conn, "SSH-2.0-Server\r\n") // curl's output shows a failure
	}))
	defer server.Close()
	got := run(t, "curl -sS "+server.URL+" 2>&1", []string{"PATH=" + os.Getenv("PATH")})
	require.Contains(t, got, "curl: (1) Received HTTP/0.9 when not allowed")
}
