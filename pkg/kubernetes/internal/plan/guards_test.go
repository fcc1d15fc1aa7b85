package plan

import (
	"crypto/ed25519"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhichStepsNeedTheControlPlanesLock(t *testing.T) {
	for _, step := range []Step{Pin, Create, Join, UpgradeCluster, UpgradeControlPlane, Renew, Restart} {
		require.True(t, step.Exclusive(ControlPlane), step)
		require.False(t, step.Exclusive(Worker), step)
	}
	require.False(t, Pull.Exclusive(ControlPlane))
}

func TestAnInterruptedJoinIsUndone(t *testing.T) {
	c := running()
	c.Spec.Disabled = true
	c.each("a", blank)
	require.Empty(t, Next(*c, Facts{Name: "a"}).Steps)
	c.Members[0].Begun = true
	require.Equal(t, []Step{Reset}, Next(*c, Facts{Name: "a"}).Steps)
}

func TestWhoGetsAJoinToken(t *testing.T) {
	for name, c := range map[string]struct {
		member Member
		want   bool
	}{
		"a new worker":              {Member{Role: Worker, Granted: true, Live: true}, true},
		"one that is down":          {Member{Role: Worker, Granted: true}, false},
		"one that chose its label":  {Member{Role: Worker, Live: true}, false},
		"one that has another role": {Member{Role: ControlPlane, Granted: true, Replica: true, Live: true, Report: Report{Joined: Worker, Lapsed: true}}, false},
		"a lapsed control plane":    {Member{Role: ControlPlane, Granted: true, Replica: true, Live: true, Report: Report{Joined: ControlPlane, Lapsed: true}}, false},
	} {
		require.Equal(t, c.want, c.member.needsToken(), name)
	}
}

func TestOnlyNodesThatHaveLeftAreDeleted(t *testing.T) {
	c := running()
	c.Departed, c.Strays, c.Spec.Leaving = []string{"x"}, []string{"z"}, []string{"a", "x", "y"}
	require.Equal(t, []string{"x", "y"}, c.Gone())
	require.NoError(t, c.CheckRemoval("y", false), "the command is repeated")
	c.each("a", down)
	require.ErrorContains(t, c.CheckRemoval("a", false), "use --force")
}

func newRequest(t *testing.T, name, node string, csr x509.CertificateRequest) Request {
	csr.Subject = pkix.Name{CommonName: "system:node:" + node}
	der, err := x509.CreateCertificateRequest(nil, &csr, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	require.NoError(t, err)
	return Request{name, csr.Subject.CommonName, pem.EncodeToMemory(&pem.Block{Bytes: der})}
}

func TestWhichRequestsGetNoCertificate(t *testing.T) {
	c := running()
	c.Members[1].Granted, c.Members[2].Name = false, "kubernetes"
	require.Equal(t, []string{"plain"}, c.Approvable([]Request{
		newRequest(t, "plain", "a", x509.CertificateRequest{}),
		newRequest(t, "a node that chose its label", "b", x509.CertificateRequest{}),
		newRequest(t, "no node", "x", x509.CertificateRequest{}),
		newRequest(t, "the API server's name", "kubernetes", x509.CertificateRequest{DNSNames: []string{"kubernetes"}}),
		newRequest(t, "an email address", "a", x509.CertificateRequest{EmailAddresses: []string{"a@example.com"}}),
		{"malformed", "system:node:a", pem.EncodeToMemory(&pem.Block{Bytes: []byte("text")})},
	}))
}

func TestChangedRegistryIsChecked(t *testing.T) {
	c := running()
	steps := func() []Step { return Next(*c, Facts{Name: "b", Now: now, Downloaded: true}).Steps }
	c.Spec.Registry = "good.test"
	require.True(t, c.Done(), "release 0.4.0 has stored no registry")

	c.Spec.Registry, c.Progress.Registry = "typo.test", new("good.test")
	require.Equal(t, []Step{CheckRegistry}, steps())
	require.False(t, c.Done())

	c.Spec.Registry = "good.test"
	require.Empty(t, steps(), "the change was taken back")
	require.True(t, c.Done())

	c.Spec.Registry, c.Spec.Programs = "", map[string]string{"amd64/" + ImageArchive: "hash"}
	c.Progress.Pinned = c.Spec.Release()
	require.NotContains(t, steps(), CheckRegistry, "a bundle needs none")
}

func TestAWrongRegistryNamesTheWayOut(t *testing.T) {
	for _, test := range []struct {
		step             Step
		registry, former string
		want             string
	}{
		{CheckRegistry, "typo.test", "good.test", "run 'nodectl kubernetes enable --registry=good.test'$"},
		{CheckRegistry, "typo.test", "", "run 'nodectl kubernetes enable --registry='$"},
		{CheckRegistry, "", "good.test", "--registry=good.test'$"},
		{Pin, "typo.test", "", "run 'nodectl kubernetes enable --registry=HOST"},
		{Pull, "typo.test", "", "--registry=HOST"},
		{Pull, "", "", "refused$"},
		{Join, "good.test", "", "refused$"},
	} {
		c := running()
		c.Spec.Registry, c.Progress.Registry = test.registry, &test.former
		m := c.Members[1]
		m.Failure = &Failure{Step: test.step, Error: "refused", Attempts: patience}
		state, _ := c.State(m)
		require.Regexp(t, test.want, state)
		require.ErrorContains(t, c.Stuck(m), state)
	}
}

func TestNodeWithoutDefaultRouteDoesNotJoin(t *testing.T) {
	c := running()
	c.each("a", func(m *Member) { m.NoRoute = true })
	require.NoError(t, c.Stuck(c.Members[0]), "it has joined already")

	c.Members[0].Joined, c.Members[0].Configured = "", Version{}
	require.Equal(t, Decision{Waiting: "a default route"}, Next(*c, Facts{Name: "a", Now: now, Downloaded: true, HasToken: true}))
	require.ErrorContains(t, c.Stuck(c.Members[0]), "a has no default route")

	c.Spec.Generation++
	require.NoError(t, c.Stuck(c.Members[0]), "the operator may have added one since the report")
}

func TestRepeatedCommandLeavesTheStatusAlone(t *testing.T) {
	c := running()
	c.Spec.Generation++
	require.True(t, c.AsReported().Done())
	require.False(t, c.Done(), "the command itself waits")
	c.Spec.Renewals++
	require.False(t, c.AsReported().Done())
}

func TestFailedStepDoesNotHideTheNodesState(t *testing.T) {
	c := running()
	c.each("a", func(m *Member) {
		m.Failure, m.Ready, m.NotReady = &Failure{Step: Pull, Error: "refused"}, false, "no Node"
	})
	state, _ := c.State(c.Members[0])
	require.Equal(t, "cannot pull the images: refused; NotReady: no Node", state)
}
