package source

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAzuresPublicAddress(t *testing.T) {
	const (
		instance = `{"network": {"interface": [{"ipv4": {"ipAddress": [{"privateIpAddress": "10.1.0.4", "publicIpAddress": %q}]}}]}}`
		standard = `{"loadbalancer": {"publicIpAddresses": [{"frontendIpAddress": "192.0.2.9", "privateIpAddress": "10.1.0.5"},
			{"frontendIpAddress": "192.0.2.4", "privateIpAddress": "10.1.0.4"}]}}`
		balanced = `{"loadbalancer": {"publicIpAddresses": [], "inboundRules": [{"frontendIpAddress": "192.0.2.8", "privateIpAddress": "10.1.0.4"}]}}`
	)
	for _, c := range []struct{ basic, loadBalancer, want string }{
		{"192.0.2.1", "", "192.0.2.1"}, {"", standard, "192.0.2.4"}, {"", balanced, "10.1.0.4"}, {"", "", "10.1.0.4"},
	} {
		responses := []string{"/metadata/instance", fmt.Sprintf(instance, c.basic)}
		if c.loadBalancer != "" {
			responses = append(responses, "/metadata/loadbalancer", c.loadBalancer)
		}
		h := serving(t, files(dmi+"chassis_asset_tag", azureAssetTag), responses...)
		h.Client.Retrying = func(err error) { t.Errorf("it waits: %v", err) }
		address, err := h.CloudAddress(t.Context(), true)
		require.NoError(t, err)
		require.Equal(t, c.want, address)
	}
}

func TestOpenStackWithoutIPv4(t *testing.T) {
	openStack := func(key string) Host {
		return serving(t, files(dmi+"product_name", "OpenStack Nova"), "/openstack/latest/meta_data.json", `{"public_keys": {"a": "`+key+`"}}`)
	}
	closed := httptest.NewServer(http.NotFoundHandler())
	closed.Close()
	h, overIPv6 := openStack("over IPv4"), openStack("over IPv6")
	keys := func() []string {
		data, err := h.Find(t.Context())
		require.NoError(t, err)
		return data.Keys
	}

	h.IPv6MetadataURLs = func() []string { return []string{overIPv6.MetadataURL} }
	require.Equal(t, []string{"over IPv4"}, keys())

	cards := []string{closed.URL}
	h.MetadataURL, h.IPv6MetadataURLs = closed.URL, func() []string { return cards }
	h.Client.Retrying = func(error) { cards = append(cards, overIPv6.MetadataURL) } // the second card comes up late
	require.Equal(t, []string{"over IPv6"}, keys())

	cards, h.Client.Retrying, h.Client.Timeout = nil, nil, 50*time.Millisecond
	_, err := h.Find(t.Context())
	require.ErrorContains(t, err, "cannot reach the metadata service")
}
