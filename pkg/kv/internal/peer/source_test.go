package peer

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestConnectionsComeFromTheSource(t *testing.T) {
	from := make(chan string, 1)
	member := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { from <- r.RemoteAddr }))
	defer member.Close()
	client := http.Client{Transport: TransportFrom(net.IPv4(127, 0, 0, 9), nil, time.Minute)}
	response, err := client.Get(member.URL)
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
	if address := <-from; !strings.HasPrefix(address, "127.0.0.9:") {
		t.Errorf("the connection came from %s", address)
	}
}
