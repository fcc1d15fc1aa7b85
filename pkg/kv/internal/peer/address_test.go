package peer

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func TestSlowMemberFinishesItsHandshake(t *testing.T) {
	const timeout = time.Second
	member := httptest.NewUnstartedServer(http.NotFoundHandler())
	member.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		time.Sleep(timeout * 3 / 2)
		return nil, nil
	}}
	member.StartTLS()
	defer member.Close()
	client := http.Client{Transport: TransportFrom(nil, member.Client().Transport.(*http.Transport).TLSClientConfig, timeout)}
	response, err := client.Get(member.URL)
	if err != nil {
		t.Fatal(err)
	}
	if err := response.Body.Close(); err != nil {
		t.Fatal(err)
	}
}
