package survivors

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/cluster/contexts"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// A Survey finds out what is left of a cluster. Only RegainQuorum changes anything.
type Survey struct {
	Cluster contexts.Context
	Request apps.Replacement
	// Host is that of the request's New, and Name is what a server that is installed is to be called, or "".
	Host, Name string

	usable   []string // the addresses that respond
	logins   Logins
	lost     registry.Node
	replicas []Replica // empty unless the quorum has to be regained
}

// FindWayIn returns the context's addresses that respond. If it has only the lost node's, it tries the new node and the
// replicas that the credentials name.
func (s *Survey) FindWayIn(ctx context.Context) ([]string, error) {
	present := s.Cluster.Addresses
	if len(present) == 0 {
		return nil, nil
	}
	var failures []error
	var usable []string
	for _, address := range present {
		var err error
		if IsSSH(address) {
			login := Try(ctx, address, false)
			s.logins, err = append(s.logins, login), login.Failure
		} else {
			_, err = s.Cluster.NodeAt(ctx, address)
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("  %s: %w", address, err))
		} else {
			usable = append(usable, address)
		}
	}
	for _, host := range append(contexts.Context{Dir: s.Cluster.Dir}.Entries(), s.Host) {
		address := Guess(present, host)
		if len(usable) > 0 || s.logins.Has(address) {
			continue
		}
		login := Try(ctx, address, true)
		if login.Failure == nil {
			_, login.Failure = s.Cluster.NodeAt(ctx, address) // it may be of another cluster
		}
		s.logins = append(s.logins, login)
		if login.Failure == nil {
			usable = append(usable, address)
		}
	}
	if len(usable) == 0 {
		const format = "no node of the cluster %s responds:\n%w\nif a node has survived, give its address to 'nodectl context update %[1]s ssh://core@HOST'; if %[3]s was the only one, %[4]s"
		return nil, fmt.Errorf(format, s.Cluster.Name, errors.Join(failures...), s.Request.Old, WithoutSurvivors)
	}
	s.usable = usable
	return usable, nil
}

// readNodes falls back to one replica's copy.
func readNodes(ctx context.Context, store *clientv3.Client) (nodes []overview.Node, hasQuorum bool, err error) {
	const patience = 5 * time.Second
	brief, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	cluster, err := overview.Read(brief, store)
	if !local.NoQuorum(err) {
		return cluster.Nodes, true, err
	}
	longer, cancel := context.WithTimeout(ctx, 3*patience)
	defer cancel()
	cluster, err = overview.ReadCopy(longer, store, false)
	if local.NoQuorum(err) {
		const format = "no replica of the store responds; if one has survived, see 'systemctl status kvd' there, and otherwise %s"
		return nil, false, fmt.Errorf(format, WithoutSurvivors)
	}
	return cluster.Nodes, false, err
}

// Plan takes a client that is connected through the addresses of FindWayIn.
func (s *Survey) Plan(ctx context.Context, client *apps.Client) (*apps.Procedure, error) {
	nodes, hasQuorum, err := readNodes(ctx, client.Store)
	if err != nil {
		return nil, err
	}
	loss, err := client.FindLost(ctx, s.Request.Old, hasQuorum)
	if err != nil {
		return nil, err
	}
	s.lost = loss.Node
	var others []succession.Survivor
	for _, n := range nodes {
		if n.ID != s.lost.ID {
			others = append(others, succession.Survivor{Node: n.Node, IsDown: n.Health == overview.Down})
		}
	}
	host := ""
	if s.Request.IsPending {
		host = s.Host
	}
	found := succession.Survey{Lost: s.lost}
	found.Successor, err = succession.ChooseSuccessor(others, s.lost.Name, cmp.Or(s.Name, s.Request.New), host)
	if err != nil {
		return nil, err
	}
	found.Signs = s.signsOfLife(ctx, client, nodes)
	if err := cmp.Or(found.Refusal(), ctx.Err()); err != nil {
		return nil, err
	}
	found.Addresses = s.findAddresses(ctx, others, found.Successor, hasQuorum)
	if hasQuorum { // a node that only cannot be connected to still renews its lease
		err = client.AwaitNode(ctx, s.lost, false)
	} else {
		found.Replicas, err = s.findReplicas(ctx, nodes)
	}
	if err != nil {
		return nil, err
	}
	return client.PlanLost(ctx, s.Request, loss, found), nil
}

// findAddresses returns those that the context gets, or nil if it keeps its own.
func (s *Survey) findAddresses(ctx context.Context, others []succession.Survivor, successor registry.Node, hasQuorum bool) []string {
	present := s.Cluster.Addresses
	var remaining []registry.Node
	for _, n := range others {
		remaining = append(remaining, n.Node)
		_, hasLogin := s.logins.Of(n.Node)
		isWanted := n.Replica && !hasQuorum || n.ID == successor.ID && len(s.logins) > 0
		if address := Guess(present, n.Address.String()); isWanted && !hasLogin && !s.logins.Has(address) {
			s.logins = append(s.logins, Try(ctx, address, true))
		}
	}
	isAnotherDown := slices.ContainsFunc(others, func(n succession.Survivor) bool { return n.IsDown })
	addresses := s.logins.Addresses(present, s.lost, successor, remaining, isAnotherDown)
	if s.Cluster.Name == "" || len(present) == 0 || slices.Equal(addresses, present) {
		return nil
	}
	return addresses
}

func (s *Survey) findReplicas(ctx context.Context, nodes []overview.Node) (names []string, err error) {
	s.replicas, err = Replicas(nodes, s.lost, s.logins)
	if err != nil {
		return nil, err
	}
	for _, r := range s.replicas {
		names = append(names, r.Name)
	}
	return names, CheckRoot(ctx, s.replicas)
}

// RegainQuorum looks for the lost node once more, because the question may have waited for hours.
func (s *Survey) RegainQuorum(ctx context.Context, client *apps.Client) error {
	nodes, hasQuorum, err := readNodes(ctx, client.Store)
	if err != nil {
		return err
	}
	found := succession.Survey{Lost: s.lost, Signs: s.signsOfLife(ctx, client, nodes)}
	if err := cmp.Or(found.Refusal(), ctx.Err()); err != nil || hasQuorum {
		return err
	}
	heir, err := Regain(ctx, client.Access, s.replicas)
	if err != nil {
		return err
	}
	client.Say("the store has a quorum again, with the replica of " + heir.Name + "; all join tokens have ended")
	return nil
}

// signsOfLife asks whether the lost node responds to this host, or to any other node. Only its own key or ID counts, because
// a new server may have its address.
func (s *Survey) signsOfLife(ctx context.Context, client *apps.Client, nodes []overview.Node) (all []string) {
	lost := s.lost
	if login, responds := s.logins.Of(lost); responds {
		return []string{"it responds at " + login.Address}
	}
	if lost.ID == "" { // `nodectl remove` has deleted all that was known of it
		return nil
	}
	signs := make(chan string, len(nodes)+2)
	var probes sync.WaitGroup
	probes.Go(func() {
		if contexts.Responds(ctx, client.Access, lost) {
			signs <- "it responds to this host"
		}
	})
	probes.Go(func() { // its containers run also while its noded does not
		login := Try(ctx, Guess(s.usable, lost.Address.String()), true)
		if _, responds := (Logins{login}).Of(lost); responds {
			signs <- "it responds at " + login.Address
		}
	})
	for _, n := range nodes {
		if n.ID == lost.ID || n.Health == overview.Down {
			continue
		}
		probes.Go(func() {
			reaches, err := contexts.Reaches(ctx, client.Access, n.Node, lost)
			if reaches {
				signs <- "it responds to " + n.Name
			}
			if err != nil {
				client.Warn(fmt.Sprintf("cannot ask %s whether it reaches %s: %v", n.Name, lost.Name, err))
			}
		})
	}
	probes.Wait()
	close(signs)
	for sign := range signs {
		all = append(all, sign)
	}
	return all
}
