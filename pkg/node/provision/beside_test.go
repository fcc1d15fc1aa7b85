package provision

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestTrialsOfProjectsEndApart(t *testing.T) {
	for _, order := range []string{"+a -b", "-b +a", "-a +b", "+b -a", "+a +b", "-a -b", "+a boot", "+b boot", "-a boot"} {
		n := groupNode(t, "")
		n.must(n.setGroups("a", oneFile("/etc/p/a", "old")))
		want := map[string]string{"a": oneFile("/etc/p/a", "old")}
		files := map[string]string{"a": "<old>", "b": "absent"}
		trials := map[string]Trial{}
		for _, name := range []string{"a", "b"} {
			trials[name] = trialOf(name, oneFile("/etc/p/"+name, "new"))
			n.must(n.Project(name).TryGroups(t.Context(), trials[name]))
		}
		require.ErrorIs(t, n.Confirm(), errGroup)
		for step := range strings.FieldsSeq(order) {
			switch name := step[1:]; step[0] {
			case '+':
				n.must(n.Project(name).ConfirmGroups(trials[name].ID))
				want[name], files[name] = trials[name].Documents[0].Digest, "<new>"
			case '-':
				_, err := n.Project(name).RevertGroups(errors.New("it has failed"))
				n.must(err)
			default:
				n.must(n.boot(butane))
			}
		}
		require.False(t, n.undoLog().Open(), order)
		held, err := n.RevertGroups(nil)
		require.NoError(t, err)
		require.Equal(t, want, held, order)
		n.expect("/etc/p/a", files["a"], "/etc/p/b", files["b"])
	}
}

func TestAProjectWaitsForTheTrialOfAConfig(t *testing.T) {
	n := groupNode(t, "")
	n.must(n.TryGroups(t.Context(), trialOf("base", oneFile("/etc/a", "new"))))
	trial := trialOf("shop", oneFile("/etc/b", "new"))
	trial.Timeout = time.Millisecond
	require.ErrorIs(t, n.Project("shop").TryGroups(t.Context(), trial), errOnTrial)
	_, err := n.Project("shop").RevertGroups(errors.New("it has failed"))
	require.NoError(t, err)
	n.expect("/etc/a", "<new>", "/etc/b", "absent")
}

func TestAPublishedPortNeedsAListenerOnlyIfItHadOne(t *testing.T) {
	open := drainer.Result{Kind: drainer.Service, ID: "shop-web-1:80", Name: "shop-web", Version: "1", Container: true, Presumed: true}
	closed := open
	closed.Problem = "refused"
	now := []drainer.Result{closed}
	now[0].Version = "2"
	require.Error(t, serviceGate{awaitsListeners: true}.judge(now))
	other := drainer.Result{Kind: drainer.Service, ID: "shop-web-1:81", Presumed: true, Port: drainer.Port{Service: "web", Target: 81}}
	require.NoError(t, serviceGate{awaitsListeners: true}.judge(append(now, other)), "its program has started")
	require.NoError(t, serviceGate{}.judge(now))
	require.NoError(t, serviceGate{Before: []drainer.Result{closed}, awaitsListeners: true}.judge(now))
	require.Error(t, serviceGate{Before: []drainer.Result{open}}.judge(now))
}

func TestAProjectIsNotJudgedByAnother(t *testing.T) {
	n := groupNode(t, "")
	for _, c := range []struct {
		onTrial, broken string
		counts          bool
	}{
		{"blog", "shop", false},
		{"blog", "blog", true},
		{"blog", project.ProxyGroup, true},
		{"blog", "", true},
		{"", "shop", true},
	} {
		web := drainer.Result{Kind: drainer.Service, ID: "web:80", Version: "1", Group: c.broken}
		gate := serviceGate{Before: []drainer.Result{web}}
		web.Problem = "refused"
		now := n.Project(c.onTrial).withoutOtherProjects(gate, []drainer.Result{web})
		require.Equal(t, c.counts, gate.judge(now) != nil, c)
		require.Equal(t, c.counts, gate.regression(now) != nil, c)
	}
}
