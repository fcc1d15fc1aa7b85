//go:build !client

package simulation

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/kvtest"
)

// traffic returns the sums of all nodes and controllers. It leaves out the heartbeats, which an idle fleet has too.
func (f *fleet) traffic() (requests, bytes int) {
	var conns []*kvtest.Conn
	f.edit(func() { conns = f.conns[1:] }) // the first is the test's own
	for _, conn := range conns {
		t := conn.Traffic()
		requests, bytes = requests+t.Requests, bytes+t.Sent+t.Received
	}
	return requests, bytes
}

// costPerNode takes a fleet through a commit and a release, each with a canary and ten batches. A tenth of the nodes share a service.
func costPerNode(t *testing.T, size int) (requests, bytes float64) {
	s := shape{size: size, canaries: 1, batch: "10%", instances: map[string][]int{}, countsBytes: true}
	for i := 5; i < size; i += 10 {
		s.instances[base] = append(s.instances[base], i)
	}
	simulate(t, s, func(f *fleet) {
		requestsBefore, bytesBefore := f.traffic()
		f.commit(base, content{})
		f.converge(true)
		require.NoError(t, f.handOver(content{}))
		f.converge(true)
		requestsAfter, bytesAfter := f.traffic()
		requests, bytes = float64(requestsAfter-requestsBefore)/float64(size), float64(bytesAfter-bytesBefore)/float64(size)
	})
	t.Logf("%d nodes: %.0f requests and %.0f bytes for each", size, requests, bytes)
	return requests, bytes
}

func requireLinearCost(t *testing.T, few, many int) {
	const noise = 1.1
	fewRequests, fewBytes := costPerNode(t, few)
	requests, bytes := costPerNode(t, many)
	require.Less(t, requests, noise*fewRequests)
	require.Less(t, bytes, noise*fewBytes)
}

func TestTheStoresLoadGrowsWithTheNodes(t *testing.T) { requireLinearCost(t, 10, 40) }
