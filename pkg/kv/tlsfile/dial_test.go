package tlsfile

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/kv/internal/peer"
	"github.com/corebox-os/corebox/pkg/kv/tlsfile/tlstest"
)

func TestWhichMemberIsBelievedWhenDialed(t *testing.T) {
	ca, other := tlstest.New(t), tlstest.New(t)
	for name, c := range map[string]struct {
		issuer          *tlstest.Authority
		hosts           []string
		dialed          string
		check, believed bool
	}{
		"its address":                {ca, []string{"127.0.0.2", "127.0.0.1"}, "127.0.0.1", true, true},
		"a name of its address":      {ca, []string{"localhost"}, "127.0.0.1", true, true},
		"no address or name":         {ca, nil, "127.0.0.1", true, true},
		"another address":            {ca, []string{"127.0.0.2"}, "127.0.0.1", true, false},
		"another address, unchecked": {ca, []string{"127.0.0.2"}, "127.0.0.1", false, true},
		"another CA":                 {other, []string{"127.0.0.1"}, "127.0.0.1", true, false},
		"another CA, unchecked":      {other, []string{"127.0.0.1"}, "127.0.0.1", false, false},
		"its name":                   {ca, []string{"localhost"}, "localhost", true, true},
		"another name, unchecked":    {ca, []string{"other.test"}, "localhost", false, false},
	} {
		t.Run(name, func(t *testing.T) {
			cert, key := c.issuer.Issue("dialed", c.hosts...)
			member := httptest.NewUnstartedServer(http.NotFoundHandler())
			member.Config.ErrorLog = log.New(io.Discard, "", 0)
			member.TLS = keep(t, Config{Cert: cert, Key: key, CA: ca.File}).Server(nil)
			member.StartTLS()
			defer member.Close()

			cert, key = ca.Issue("dialing")
			dialing := keep(t, Config{Cert: cert, Key: key, CA: ca.File, CheckAddress: c.check})
			request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, strings.Replace(member.URL, "127.0.0.1", c.dialed, 1), nil)
			if err != nil {
				t.Fatal(err)
			}
			response, err := peer.TransportFrom(nil, dialing.Client(), time.Minute).RoundTrip(request)
			if err == nil {
				_ = response.Body.Close()
			}
			if believed := err == nil; believed != c.believed {
				t.Errorf("the request gave %v", err)
			}
		})
	}
}
