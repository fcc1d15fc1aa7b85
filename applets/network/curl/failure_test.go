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

func TestAResponseThatIsNotHTTP(t *testing.T) {
	for response, want := range map[string]string{
		"SSH-2.0-Server\r\n":    "(1) Received HTTP/0.9 when not allowed",
		"+OK":                   "(1)",
		"HTTP/1.1 fine\r\n\r\n": "(1)",
		"":                      "(52)",
		"HTTP/1.1 200 OK\r\nmalformed HTTP\r\n\r\n":    "(8)",
		"HTTP/1.1 200 OK\r\nContent-Length: x\r\n\r\n": "(8)",
		"HTTP/1.1 200 OK\r\nA: \x00\r\n\r\n":           "(8)",
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			conn, _, err := http.NewResponseController(w).Hijack()
			if !assert.NoError(t, err) {
				return
			}
			defer func() { _ = conn.Close() }()
			_, _ = io.WriteString(conn, response) // curl's output shows a failure
		}))
		got := run(t, "curl -sS "+server.URL+" 2>&1", []string{"PATH=" + os.Getenv("PATH")})
		server.Close()
		require.Contains(t, got, "curl: "+want, "%q", response)
	}
}
