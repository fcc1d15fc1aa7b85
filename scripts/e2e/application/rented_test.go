//go:build full

package application

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/vm"
)

const rentedAddress = lab.Subnet + "50"

// The projects of TestInstallOverSSHRestoresALostServer. Each has testdata/ledger.sh in its directory www.
const (
	ledgerInPostgres = `
services:
  db:
    image: postgres:17
    restart: always
    environment: {POSTGRES_PASSWORD: "${PASSWORD}"}
    volumes: [db:/var/lib/postgresql/data]
  web:
    image: postgres:17
    restart: always
    entrypoint: [httpd, -f, -h, /www]
    stop_signal: SIGKILL
    environment: {VERSION: of-shop, PGHOST: db, PGUSER: postgres, PGPASSWORD: "${PASSWORD}"}
    volumes: ["./www:/www:ro", {type: tmpfs, target: /var/lib/postgresql/data}]
    x-corebox: {https: "first.test:80"}
volumes: {db: }
`
	ledgerInBuiltImage = `
services:
  web:
    build: .
    restart: always
    command: [httpd, -f, -h, /www]
    volumes: [data:/data]
    x-corebox: {https: "second.test:80"}
volumes: {data: }
`
	ledgerWithSecret = `
services:
  web:
    image: registry.test/site:1
    restart: always
    command: [httpd, -f, -h, /www]
    environment: {VERSION: of-wiki}
    volumes: ["./www:/www:ro", data:/data]
    secrets: [token]
    x-corebox: {https: "third.test:80"}
volumes: {data: }
secrets: {token: {external: true}}
`
)

// A hostedLedger is an application under HTTPS.
type hostedLedger struct {
	name, domain, project string
	secret                string // that its page has
	ledger
	saved []string // the records that were acknowledged before the backup began
}

func (h *hostedLedger) url() string { return "https://" + h.domain + ledgerPath }

// TestInstallOverSSHRestoresALostServer loses a node of the lab and the workstation's files. The new server is a VM with Debian,
// so restic's image runs on another system first, and the rest under the node's own kernel.
func TestInstallOverSSHRestoresALostServer(t *testing.T) {
	build := need.Build(t)
	o := &operator{binary: build + "/corebox", site: newSite(lab.New(t))}
	o.useSSH()
	o.bootDebian(build + "/rented-debian.raw")
	o.startS3()
	o.pushRestic()
	o.pushPostgresVersion(17)
	o.push("registry.test/site:1", o.layer(nil), v1.Config{StopSignal: "SIGKILL"})
	old := o.addServer()
	o.succeed("install", "--yes", "root@"+old.Address)
	browser := o.startHTTPS()
	applications := []*hostedLedger{
		{name: "shop", domain: "first.test", project: ledgerInPostgres},
		{name: "blog", domain: "second.test", project: ledgerInBuiltImage},
		{name: "wiki", domain: "third.test", project: ledgerWithSecret, secret: "a-token"},
	}

	o.Step("deploy", func() {
		old.Run("printf a-token | nodectl secret set token --all")
		for _, a := range applications {
			o.deployLedger(a, old)
		}
		old.Await("", "docker exec shop-web-1 psql -c 'CREATE TABLE records (record text)'")
	})
	o.Step("back up and lose all, under writes", func() {
		for _, a := range applications {
			o.Await(a.name+" takes a write", func() error { return a.write(browser, a.url()) })
			defer a.keepWriting(o.T.Context(), browser, a.url())()
		}
		for _, a := range applications {
			a.saved = a.records()
		}
		o.appctl(o.Dir, slices.Concat([]string{"backups", s3Bucket, "--yes"}, o.destinationOptions())...)
		old.CutPower()
		o.Check(os.RemoveAll(old.Dir + "/var/lib"))
		o.loseWorkstation()
	})
	o.Step("one command", func() {
		for _, a := range applications {
			o.PointDNS(a.domain, rentedAddress)
		}
		cmd := o.command(o.restoreCommand(rentedAddress, "--image", build+"/slot", "--config", o.introduceLab(), "--timeout", "20m")...)
		var output strings.Builder
		cmd.Stdout = io.MultiWriter(&output, o.T.Output())
		cmd.Stderr = cmd.Stdout
		o.Check(cmd.Run())
		plan, _, isErased := strings.Cut(output.String(), "writing the disk")
		require.True(o.T, isErased)
		require.NotContains(o.T, plan, "will lack")
		for _, a := range applications {
			require.Contains(o.T, plan, a.name)
		}
	})
	o.Step("all is back", func() {
		for _, a := range applications {
			o.checkLedger(a, browser)
		}
		require.Regexp(o.T, rentedAddress+` +healthy +voter`, o.succeed("nodes"))
	})
}

func (o *operator) deployLedger(a *hostedLedger, builder *lab.Node) {
	dir := o.Dir + "/projects/" + a.name
	o.Write(dir+"/compose.yaml", "x-corebox: {settle: 0s, timeout: 20m}"+a.project)
	o.Write(dir+"/.env", "PASSWORD=only-in-this-file\n")
	o.Write(dir+"/Dockerfile", "FROM registry.test/site:1\nCOPY www /www\nENV VERSION=of-"+a.name+"\n")
	o.Host("install", "-D", "testdata/ledger.sh", dir+"/www"+ledgerPath)
	o.appctl(dir, "deploy", "--yes", "--build-on", builder.Name)
}

func (o *operator) checkLedger(a *hostedLedger, browser *http.Client) {
	var page ledgerPage
	o.Await(a.url()+" responds", func() (err error) {
		page, err = readLedger(browser, a.url())
		return err
	})
	o.T.Logf("%s has %d records; %d were acknowledged before the backup, and %d in all", a.name, len(page.records), len(a.saved), len(a.records()))
	require.Equal(o.T, "of-"+a.name, page.version)
	require.Equal(o.T, a.secret, page.secret)
	require.Empty(o.T, page.lacks(a.saved))
	o.Check(a.write(browser, a.url()))
	require.Contains(o.T, o.appctl(o.Dir, "status", "-p", a.name), a.name+": running")
}

// bootDebian starts a VM at rentedAddress, on which root has the workstation's key. It does not wait for the boot.
// The guest reaches only the gateway's registry, S3 and ACME servers.
func (o *operator) bootDebian(original string) {
	// QEMU listens at the guest's own address, so that the lab's DNS records hold on both sides.
	o.Host("ip", "route", "add", "local", rentedAddress, "dev", "lo", "src", "127.0.0.1")
	nic := "user,model=virtio-net-pci,restrict=on,net=" + lab.Subnet + "0/24"
	for _, port := range []int{22, 80, 443} {
		nic += fmt.Sprintf(",hostfwd=tcp:%s:%d-%[1]s:%[2]d", rentedAddress, port)
	}
	for _, port := range []int{443, 9000, 14000} {
		server := fmt.Sprint(lab.Gateway, ":", port)
		nic += vm.Forward(server, server)
	}
	o.startDebian(original, "Gateway="+lab.Subnet+"2\n", nic)
}

// startDebian takes further lines for the section [Network] of the guest's settings, and the value of QEMU's -nic.
func (o *operator) startDebian(original, network, nic string) {
	o.Host(o.Source+"/scripts/bench/reboot/debian", original, "sudo,iproute2")
	dir := o.T.TempDir()
	o.Write(dir+"/hosts", "127.0.0.1 localhost\n"+labHosts())
	o.Write(dir+"/network", "[Match]\nType=ether\n[Network]\nAddress="+rentedAddress+"/24\n"+network)
	o.Write(dir+"/edits", fmt.Sprintf(`rm /etc/resolv.conf
		write hosts /etc/hosts
		write network /etc/systemd/network/10-static.network
		mkdir /etc/ssl
		mkdir /etc/ssl/certs
		write %s /etc/ssl/certs/ca-certificates.crt
		write %s/key.pub /root/.ssh/authorized_keys
		`, o.cert, o.Dir))
	o.Host("sh", "-ec", `cd "$0"; cp --sparse=always "$1" disk.raw; debugfs -w -f edits "disk.raw?offset=$((256 << 20))"`, dir, original)

	log := o.Source + "/build/logs/" + o.T.Name() + "-console.log"
	o.Write(log, "")
	console, err := os.Create(log)
	o.Check(err)
	o.T.Cleanup(func() { o.Check(console.Close()) })
	machine, err := vm.New(o.T.Context(), vm.Config{Image: dir + "/disk.raw", Dir: dir, DiskSize: "10G", Memory: 2048, Network: []string{"-nic", nic}, Log: console})
	o.Check(err)
	o.T.Cleanup(machine.PowerCut)
}

// labHosts stands in for the lab's DNS server, because a restricted guest sends no UDP.
func labHosts() string {
	return fmt.Sprintf("%s %s\n%s %s\n", lab.Gateway, strings.Join(gatewayNames(), " "), rentedAddress, strings.Join(proxiedDomains(), " "))
}

func (o *operator) awaitDebian() {
	o.Await("Debian runs", func() error {
		return exec.CommandContext(o.T.Context(), o.Dir+"/bin/ssh", "-o", "ConnectTimeout=30", "root@"+rentedAddress, "true").Run()
	})
}

// introduceLab waits for Debian, and returns a config with what a node on the Internet has anyway: names, and trust in the registry.
func (o *operator) introduceLab() (file string) {
	o.awaitDebian()
	config := fmt.Sprintf("#cloud-config\nwrite_files:\n- {path: /etc/hosts, append: true, content: %q}\n", labHosts())
	for _, host := range gatewayNames() {
		config += fmt.Sprintf("- {path: /etc/docker/certs.d/%s/ca.crt, content: %q}\n", host, o.Read(o.cert))
	}
	o.Write(o.Dir+"/config", config)
	return o.Dir + "/config"
}
