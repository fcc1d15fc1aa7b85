package provision

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/node/internal/fetch"
	"github.com/corebox-os/corebox/pkg/node/source"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// The test runs again in a network namespace with no way out, where its mock has the service's address.
func TestOpenStackRespondsAtItsLinkLocalAddress(t *testing.T) {
	const wire = `ip link add eth0 type veth peer name neutron
		ip address add fe80::2/64 dev eth0 nodad; ip address add fe80::a9fe:a9fe/64 dev neutron nodad
		for link in lo eth0 neutron; do ip link set $link up; done; exec "$@"`
	if _, err := net.InterfaceByName("neutron"); err != nil {
		need.Root(t)
		need.Programs(t, "unshare", "ip")
		output, err := exec.Command("unshare", "--net", "sh", "-ec", wire, "sh", os.Args[0], "-test.run", "^"+t.Name()+"$").CombinedOutput()
		require.NoError(t, err, "%s", output)
		return
	}
	listener, err := net.Listen("tcp", "[fe80::a9fe:a9fe%neutron]:80")
	require.NoError(t, err)
	routes := http.NewServeMux()
	routes.HandleFunc("/openstack/latest/meta_data.json", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"public_keys": {"a": "the key"}}`)
	})
	mock := &httptest.Server{Listener: listener, Config: &http.Server{Handler: routes}}
	mock.Start()
	t.Cleanup(mock.Close)

	data, err := source.Host{
		Root:        fstest.MapFS{"sys/class/dmi/id/product_name": {Data: []byte("OpenStack Nova")}},
		MetadataURL: "http://192.0.2.1", IPv6MetadataURLs: linkLocalMetadataURLs,
		Drives: func() (source.Data, error) { return source.Data{}, nil },
		Client: fetch.Client{Timeout: time.Minute},
	}.Find(t.Context())
	require.NoError(t, err)
	require.Equal(t, []string{"the key"}, data.Keys)

	require.NoError(t, exec.Command("ip", "address", "add", "192.0.2.5/24", "dev", "eth0").Run())
	require.Empty(t, linkLocalMetadataURLs())
}
