package application

import (
	"os/exec"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// An operator has a cluster of three nodes, the recorder in a registry, and a workstation.
type operator struct {
	*site
	witness *witness
	binary  string
	// hasContext says that the workstation logs in with SSH, and does not use the credentials that the first node has issued.
	hasContext bool
}

// newOperator takes a directory that `make disk` has filled, and the heartbeat of the nodes.
func newOperator(l *lab.Lab, build, heartbeat string) *operator {
	o := &operator{site: newSite(l), binary: build + "/corebox"}
	for range 3 {
		o.addNode()
	}
	o.witness = newWitness(l)
	for _, n := range o.Nodes {
		n.PowerOn()
	}
	o.Host("go", "build", "-ldflags=-s", "-o", o.Dir+"/recorder", "./testdata/recorder")
	layer := o.layer(map[string]string{"recorder": o.Dir + "/recorder"})
	for _, tag := range []string{"1", "one"} {
		o.push("registry.test/recorder:"+tag, layer, v1.Config{Cmd: []string{"recorder"}})
	}
	for _, format := range []string{"2", "3"} {
		o.push("registry.test/recorder:"+format, layer, v1.Config{Cmd: []string{"recorder"}, Env: []string{"FORMAT=" + format}})
	}
	o.Boot()
	o.FormCluster(3)
	o.Nodes[0].Await("", "nodectl settings --heartbeat "+heartbeat)
	o.Nodes[0].Await("", "rm -rf /var/credentials; nodectl credentials workstation --role operator --dir /var/credentials")
	return o
}

// command is nodectl on the workstation, in the lab's directory.
func (o *operator) command(args ...string) *exec.Cmd {
	return o.commandIn(o.Dir, append([]string{"nodectl"}, args...)...)
}

// commandIn runs an applet on the workstation. The first word is its name.
func (o *operator) commandIn(dir string, words ...string) *exec.Cmd {
	cmd := exec.CommandContext(o.T.Context(), o.binary, words...)
	cmd.Dir = dir
	cmd.Env = []string{"HOME=" + o.Dir, "SSL_CERT_FILE=" + o.cert, "PATH=" + o.Dir + "/bin"}
	if !o.hasContext {
		cmd.Env = append(cmd.Env, "NODECTL_CREDENTIALS="+o.Nodes[0].Dir+"/var/credentials")
	}
	return cmd
}

func (o *operator) nodectl(args ...string) (string, error) {
	output, err := o.command(args...).CombinedOutput()
	return string(output), err
}

// appctl runs in a project's directory, and must succeed.
func (o *operator) appctl(dir string, args ...string) string {
	o.T.Helper()
	output, err := o.commandIn(dir, append([]string{"appctl"}, args...)...).CombinedOutput()
	require.NoError(o.T, err, "appctl %q:\n%s", args, output)
	o.T.Logf("appctl %q:\n%s", args, output)
	return string(output)
}
