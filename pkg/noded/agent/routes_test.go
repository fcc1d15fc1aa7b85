package agent

import (
	"bufio"
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/cluster/caller/callertest"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
)

// Sets of the callers in allCallers. Each request is about the application shop.
const (
	operators = "operator"
	deployers = "deployer deployer-with-exec"
	shells    = "operator deployer-with-exec"
	writers   = operators + " " + deployers
	members   = "node-of-shop other-node"
	// anyCertificate is for a route whose proof is in the request. The tests of authority and escrow try those proofs.
	anyCertificate = "any"
)

// admitted says who gets past the access check of each route on the inspect port and the join port. A key begins with
// the package that serves the route.
var admitted = map[string]string{
	"inspect GET /v1/logs":                      operators,
	"inspect GET /v1/containers":                operators,
	"inspect GET /v1/strays":                    operators, // and a deployer who names only its own groups
	"inspect GET /v1/drift":                     operators, // and a deployer who names only its own groups
	"inspect GET /v1/secret-users":              operators,
	"inspect POST /v1/losses":                   operators,
	"inspect GET /v1/logins":                    operators,
	"inspect GET /v1/vitals":                    operators,
	"inspect GET /v1/data":                      operators,
	"inspect GET /v1/data/detailed":             operators,
	"inspect POST /v1/restart":                  operators,
	"inspect POST /v1/restart/plan":             operators,
	"inspect POST /v1/reboot":                   operators,
	"inspect GET /v1/gate":                      operators,
	"inspect POST /v1/gate":                     operators,
	"inspect GET /v1/upgrade":                   operators + " upgrader",
	"inspect POST /v1/upgrade":                  operators + " upgrader",
	"inspect POST /v1/upgrade/confirm":          operators + " upgrader",
	"inspect /v1/relay":                         writers + " other-deployer application reader reader-of-shop upgrader",
	"inspect POST /v1/upgrade/command":          operators,
	"inspect POST /v1/upgrade/orders":           operators + " upgrader", // the tests of upgrades try the verbs
	"inspect POST /v1/upgrade/bundles/{digest}": operators + " upgrader",

	"inspect GET /v1/groups/{group}/vitals":            writers,
	"inspect GET /v1/groups/{group}/data":              writers,
	"inspect GET /v1/groups/{group}/visits":            writers,
	"inspect POST /v1/groups/{group}/foresee":          writers,
	"inspect POST /v1/groups/{group}/preview":          writers,
	"inspect POST /v1/groups/{group}/reapply":          writers,
	"inspect POST /v1/groups/{group}/repair":           writers,
	"inspect GET /v1/groups/{group}/wait":              writers,
	"inspect POST /v1/groups/{group}/open":             writers,
	"inspect POST /v1/groups/{group}/back-up":          writers,
	"inspect POST /v1/groups/{group}/transfer":         operators,
	"inspect POST /v1/groups/{group}/delete-leftovers": operators,

	"inspect POST /v1/sessions/{group}/{service}/exec":       shells,
	"inspect POST /v1/sessions/{group}/{service}/run":        shells,
	"inspect POST /v1/sessions/{group}/{service}/cp":         shells,
	"inspect POST /v1/sessions/{group}/{service}/cp-stopped": shells,
	"inspect POST /v1/sessions/{group}/{service}/salvage":    shells,
	"inspect POST /v1/sessions/{group}/{service}/forward":    shells,

	"enroll POST /v1/enroll":    anyCertificate,
	"enroll POST /v1/trust":     anyCertificate,
	"enroll POST /v1/secrets":   members,
	"enroll POST /v1/reach":     members + " former-node",
	"escrow /v1/escrow/deposit": members + " former-node", // which the account of the node then refuses
	"escrow /v1/escrow/volume":  members + " former-node",
	"escrow /v1/escrow/appeal":  anyCertificate,

	"blobserver /v1/groups/txn":                     deployers + " other-deployer", // the tests of gateway try the keys
	"blobserver GET /v1/groups/{group}/backups":     "node-of-shop",
	"blobserver HEAD /v1/groups/{group}/backups":    "node-of-shop",
	"blobserver GET /v1/groups/{group}/parts/{id}":  writers + " node-of-shop",
	"blobserver HEAD /v1/groups/{group}/parts/{id}": writers + " node-of-shop",
	"blobserver GET /v1/groups/{group}/blobs/{id}":  writers + " node-of-shop",
	"blobserver HEAD /v1/groups/{group}/blobs/{id}": writers + " node-of-shop",
	"blobserver PUT /v1/groups/{group}/blobs/{id}":  writers,
	"blobserver POST /v1/groups/{group}/blobs":      writers,

	"blobserver GET /v1/groups/{group}/bundles/{id}":         operators,
	"blobserver GET /v1/groups/{group}/images/{id}":          "node-of-shop",
	"blobserver POST /v1/groups/{group}/images/{id}":         "node-of-shop",
	"blobserver GET /v1/groups/{group}/images/{id}/{digest}": "node-of-shop",
}

// withoutRoles are the patterns that look at no certificate.
var withoutRoles = []string{
	"enroll POST /v1/escrow/", "enroll /v1/groups/", // they only lead to the routes of escrow and blobserver
	"inspect /", "blobserver /", // they say that there is no such route
	"agent GET /metrics", // for everybody, if the owner has set an address
	// For root alone. See TestOnlyRootMayUseTheLocalSocket in discovery.
	"discovery POST /check", "discovery POST /data", "discovery POST /belongs",
	"discovery POST /redundant", "discovery POST /settle", "discovery POST /stopping", "discovery POST /divert",
	"discovery POST /permit/", "agent /permit/ask", "agent /permit/renew", "agent /permit/return", "agent /permit/migration",
}

var (
	shopsImage                 = project.Image{Pinned: "db"}
	shopsDefinition, shopsBlob = strings.Repeat("a", 32), savedcluster.ImageKey("shop", shopsImage) // which has the form of a digest
	wildcards                  = strings.NewReplacer("{group}", "shop", "{service}", "db", "parts/{id}", "parts/"+shopsDefinition, "{id}", shopsBlob, "{digest}", shopsBlob)
)

// TestMain stands in for the helper process, which would otherwise run the tests again.
func TestMain(m *testing.M) {
	if os.Args[0] == "box" {
		fmt.Println(strings.Join(os.Args[1+len(helpercall.HelperArgs()):], " "))
		return
	}
	m.Run()
}

// ports are the servers of a replica that runs shop and has its data.
type ports struct {
	t             *testing.T
	cluster       *callertest.Cluster
	callers       map[string]*tls.Certificate
	inspect, join string // addresses on loopback
}

func newPorts(t *testing.T) ports {
	c := callertest.New(t)
	f := newFixture(t, local.State{Trust: c.Trust})
	own := c.Issue("server", "server", layout.Node)
	for _, file := range []string{local.NodeFile, local.ReplicaFile} {
		f.write(file, get(pki.EncodeKey(own.PrivateKey.(*ecdsa.PrivateKey)))+pki.Encode(c.Chain(own)...))
	}
	f.write(project.AssignmentPath("shop"), "{}")
	f.write(project.AssignmentPath("blog"), "{}")
	f.write("/var/lib/corebox/config/groups.json", `{"shop": {"digest": "a"}, "blog": {"digest": "b"}}`)

	store := storetest.Start(t).Client()
	db := project.Placement{Name: "db", DataNode: project.DataNode{Node: callertest.Name, Machine: "m1"}}
	manifest := project.Manifest{Compose: project.Format, Services: []project.Entry{{Placement: db, DefinitionID: shopsDefinition, Blobs: []string{shopsBlob}}}}.Encode()
	revision := rollout.Revision{Number: 1, Digest: rollout.Digest(manifest), Services: []project.Placement{db}}
	for key, value := range map[string]string{
		layout.Trust:                                     string(get(json.Marshal(c.Trust))),
		layout.Nodes + callertest.Name:                   `{"name":"n1","id":"` + callertest.ID + `","machineID":"m1"}`,
		layout.Nodes + "n2":                              `{"name":"n2","id":"id-of-n2","machineID":"m2"}`,
		string(keys.Document("shop", revision.Digest)):   string(manifest),
		string(keys.Definition("shop", shopsDefinition)): string(project.Pack(get(json.Marshal(project.Service{Images: []project.Image{shopsImage}})))),
		layout.GroupRollouts + "shop":                    keys.Rollouts.At("shop").Encode(rollout.Rollout{Target: revision}),
	} {
		get(store.Put(t.Context(), key, value))
	}

	serve := func(run func(context.Context, net.Listener) error) string {
		listener := get(net.Listen("tcp", "127.0.0.1:0"))
		f.start(func(ctx context.Context) { _ = run(ctx, listener) }) // it ends with the test
		return listener.Addr().String()
	}
	join := joinServer(f.Env, store)
	return ports{t: t, cluster: c, callers: allCallers(c), inspect: serve(inspectServer(f.Env).Serve), join: serve(join.Serve)}
}

func allCallers(c *callertest.Cluster) map[string]*tls.Certificate {
	const withExec = layout.Deployer + "+" + layout.Exec
	callers := map[string]*tls.Certificate{
		"node-of-shop":       c.Issue(callertest.Name, callertest.ID, layout.Node),
		"other-node":         c.Issue("n2", "id-of-n2", layout.Node),
		"former-node":        c.Issue(callertest.Name, "earlier", layout.Node),
		"deployer":           c.IssueForGroups(layout.Deployer, "shop"),
		"deployer-with-exec": c.IssueForGroups(withExec, "wiki,shop"),
		"other-deployer":     c.IssueForGroups(withExec, "blog,shop2"),
		"reader-of-shop":     c.IssueForGroups(layout.Reader, "shop"),
		"upgrader":           c.IssueForGroups(layout.Reader+"+"+layout.Upgrader, "shop"),
		"only-exec":          c.IssueForGroups(layout.Exec, "shop"),
	}
	for _, role := range []layout.Role{layout.Operator, layout.Application, layout.Reader, layout.Replica, layout.Engine, layout.Kubernetes} {
		callers[string(role)] = c.Issue(callertest.Name, callertest.ID, role)
	}
	for _, role := range []layout.Role{layout.Operator, layout.Node} {
		invalid := c.Callers(role)
		for _, fault := range []string{"foreign CA", "revoked", "expired"} {
			callers[string(role)+", "+fault] = invalid[fault].Certificate
		}
		callers["no certificate"], callers["no role"] = invalid["no certificate"].Certificate, invalid["no role"].Certificate
	}
	return callers
}

// request lacks the timeout or the upgrade that a route needs to act.
func (p ports) request(route string) *http.Request {
	words := strings.Fields(route)
	address, method := p.join, http.MethodPost
	if words[0] == "inspect" {
		address = p.inspect
	}
	if len(words) == 3 {
		method = words[1]
	}
	return get(http.NewRequestWithContext(p.t.Context(), method, "https://"+address+wildcards.Replace(words[len(words)-1]), strings.NewReader("[]")))
}

// send returns the first line of the response, and the status 0 if the connection fails.
func (p ports) send(caller string, request *http.Request) (status int, line string) {
	config := p.cluster.ClientTLS(p.callers[caller])
	response, err := (&http.Transport{TLSClientConfig: config, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return 0, err.Error()
	}
	line, _ = bufio.NewReader(response.Body).ReadString('\n') // the response may have no newline
	require.NoError(p.t, response.Body.Close())
	return response.StatusCode, strings.TrimSpace(line)
}

func TestWhoMayUseEachRoute(t *testing.T) {
	p := newPorts(t)
	for route, allowed := range admitted {
		for caller := range p.callers {
			want := slices.Contains(strings.Fields(allowed), caller) || allowed == anyCertificate && caller != "no certificate"
			status, body := p.send(caller, p.request(route))
			isMalformed := strings.HasPrefix(body, "expected ") // escrow says so with 403 too
			failsHandshake := status == 0 && caller == "no certificate" && !strings.HasPrefix(route, "inspect ")
			require.True(t, status != 0 || failsHandshake, "%s, as %s: %s", route, caller, body)
			assert.NotEqual(t, "the node has no such route", body, route)
			isDenied := failsHandshake || status == http.StatusForbidden && !isMalformed
			assert.Equal(t, want, !isDenied, "%s, as %s: %d %s", route, caller, status, body)
		}
	}
}

func TestWhoMayUseTheDockerPort(t *testing.T) {
	c := callertest.New(t)
	f := newFixture(t, local.State{Trust: c.Trust})
	for caller, pair := range allCallers(c) {
		if chain := c.Chain(pair); chain != nil { // the handshake requires a certificate
			assert.Equal(t, caller == "operator" || caller == "engine", mayUseDocker(f.Env, chain) == nil, caller)
		}
	}
}

// The helper process knows only by its verb that the client may be a deployer.
func TestTheHelperLearnsWhichRouteATransferHasTaken(t *testing.T) {
	p := newPorts(t)
	for verb, caller := range map[string]string{project.BackUpVerb: "deployer", project.TransferVerb: "operator"} {
		request := p.request("inspect POST /v1/groups/shop/" + verb)
		request.Body, request.ContentLength = nil, 0
		request.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {transfer.Protocol}}
		_, arguments := p.send(caller, request)
		require.Equal(t, verb+" shop", arguments)
	}
}

func TestEveryRouteIsListed(t *testing.T) {
	served := readSource(t, "../../noded", "../../app", "../../cluster", "../../model", "../../base/drainer")
	found := served.routes()
	isHead := func(route string) bool { return strings.Contains(route, " HEAD ") } // which a pattern with GET matches too
	listed := slices.DeleteFunc(slices.AppendSeq(slices.Clone(withoutRoles), maps.Keys(admitted)), isHead)
	require.ElementsMatch(t, listed, slices.Compact(slices.Sorted(slices.Values(found))), "list A is in this test, and list B in the source")

	// runForward passes a client on to the store, which decides. listenForCalls reads nothing.
	require.ElementsMatch(t, []string{"runInspect", "runEnroll", "runDocker", "serveMetrics", "runForward", "listenForCalls"}, served.listeners("agent"))
}
