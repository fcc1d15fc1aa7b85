//go:build full

package helper_test

import (
	"bytes"
	"errors"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/pkg/sftp"
	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/ssh"
)

// serveSFTP admits the key in the node's file shop/key, which is its host key too.
func (n *node) serveSFTP(address string) {
	n.sh("mkdir -p shop; ssh-keygen -q -t ed25519 -N '' -f shop/key")
	key, err := ssh.ParsePrivateKey([]byte(n.sh("cat shop/key")))
	require.NoError(n.t, err)
	config := &ssh.ServerConfig{PublicKeyCallback: func(_ ssh.ConnMetadata, offered ssh.PublicKey) (*ssh.Permissions, error) {
		if !bytes.Equal(offered.Marshal(), key.PublicKey().Marshal()) {
			return nil, errors.New("unknown key")
		}
		return nil, nil
	}}
	config.AddHostKey(key)
	var listener net.Listener
	require.NoError(n.t, n.Do(func() (err error) {
		listener, err = net.Listen("tcp", address)
		return err
	}))
	n.t.Cleanup(func() { require.NoError(n.t, listener.Close()) })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go serveFiles(conn, config)
		}
	}()
}

// serveFiles leaves its errors to the client.
func serveFiles(conn net.Conn, config *ssh.ServerConfig) {
	defer func() { _ = conn.Close() }()
	_, channels, requests, err := ssh.NewServerConn(conn, config)
	if err != nil {
		return
	}
	go ssh.DiscardRequests(requests)
	for offer := range channels {
		channel, requests, err := offer.Accept()
		if err != nil {
			return
		}
		go func() {
			for r := range requests {
				_ = r.Reply(r.Type == "subsystem", nil)
			}
		}()
		if server, err := sftp.NewServer(channel); err == nil {
			_ = server.Serve()
		}
		_, _ = channel.SendRequest("exit-status", false, make([]byte, 4))
		_ = channel.Close()
	}
}

// inBackground runs a script until the test ends, or until its process is killed.
func (n *node) inBackground(script string) (kill func()) {
	cmd := n.Command("sh", "-c", "exec "+script)
	require.NoError(n.t, n.Start(cmd))
	kill = sync.OnceFunc(func() {
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()
	})
	n.t.Cleanup(kill)
	return kill
}

func TestRepositoriesAsPeopleHaveThem(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab("/usr/bin/ssh").first
	deploy := func(settings string) string {
		return n.deploy("shop", "services: {db: {<<: *app, volumes: [/data], x-corebox: {backup: {live: true, trial: off, image: '"+resticImage+"', "+settings+"}}}}")
	}
	const s3 = "password: of-restic, repository: 's3:https://127.0.0.1:9000/backups/db', environment: {AWS_ACCESS_KEY_ID: backups, AWS_SECRET_ACCESS_KEY: 0123456701}"
	t.Log(n.says(deploy("password: of-restic, repository: 'rest:http://127.0.0.1:8000/db'"), "connection refused"))
	n.refuses(backUp, "connection refused")

	minio, err := exec.Command("../../../scripts/kv/peers/minio").Output()
	require.NoError(t, err)
	n.sh("mkdir certs; openssl req -x509 -newkey rsa:2048 -nodes -keyout certs/private.key -out certs/public.crt -subj /CN=s3 -addext subjectAltName=IP:127.0.0.1 2>&1")
	stop := n.inBackground("env HOME=$PWD MINIO_ROOT_USER=backups MINIO_ROOT_PASSWORD=0123456701 MINIO_BROWSER=off MINIO_UPDATE=off " + strings.TrimSpace(string(minio)) + " server --quiet -S certs --address 127.0.0.1:9000 buckets")
	n.await("[200]", "curl -s --noproxy '*' --cacert certs/public.crt -w '[%{http_code}]' https://127.0.0.1:9000/minio/health/cluster")
	t.Log(n.says(deploy(s3), "unknown authority"))
	require.NotContains(t, n.says(deploy(s3+", ca-cert: ../certs/public.crt")+"; "+backUp), "the backups of")
	stop()

	n.serveSFTP("127.0.0.1:2222")
	sftp := "repository: 'sftp://backup@127.0.0.1:2222/" + v.dir + "/db', ssh-key: ./key, known-hosts: '${HOST} " + n.sh("cat shop/key.pub") + "', password: "
	n.says("HOST=another "+deploy(sftp+"012345"), "Host key verification failed")
	n.WriteFile("/shop/.env", "HOST=[127.0.0.1]:2222")
	n.says(deploy(sftp+"012345"), "created the repository of db") // the earlier backup has gone to another
	require.NoError(t, os.RemoveAll(v.dir+"/db"))
	n.refuses("nodectl group snapshots shop", "the repository does not exist")
	n.inside("db", "echo saved >/data/rows")
	n.says(backUp+"; "+strings.Replace(v.plain("db"), "of-restic", "012345", 1)+"dump latest /backup/data/rows", "saved")
	n.says(deploy(sftp+"mistaken"), "the password does not open the repository")
}

func TestOnlyAStaleLockIsRemoved(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab().first
	n.says(n.deploy("shop", "services: {db: {<<: *app, volumes: [/data], x-corebox: {backup: {"+v.settings("db")+", live: true, trial: off}}}}"))
	locks := "ls " + v.dir + "/db/locks | grep -v tmp"
	n.inside("db", "truncate -s 100G /data/endless")
	n.inBackground(backUp)
	n.await("[1]", "echo [$("+locks+" | wc -l)]")
	n.sh("box kill $(box ps -q -f label=io.corebox.group.operation)")
	stale := n.sh(locks)

	n.sh("mkfifo never")
	n.inBackground(v.plain("db") + "backup --stdin <>never")
	n.await("[2]", "echo [$("+locks+" | wc -l)]")
	n.inside("db", "rm /data/endless")
	n.says(backUp)
	require.Len(t, strings.Fields(n.sh(locks)), 1)
	require.NotEqual(t, stale, n.sh(locks))
}
