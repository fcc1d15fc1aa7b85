package sshd

import (
	"errors"
	"net"
	"os"
)

// forwardAgent gives the program a socket that leads to the client's agent: ssh -A.
func (j *job) forwardAgent() error {
	if !j.rights.Agent {
		return errors.New("this key may not forward its agent")
	}
	const name = "agent"
	j.Lock()
	listener := j.listeners[name]
	j.Unlock()
	if listener == nil {
		var err error
		if listener, err = j.listen(name, listenForAgent); err != nil {
			return err
		}
		go j.accept(listener, "auth-agent@openssh.com", func(net.Conn) []byte { return nil })
	}
	j.environ = append(j.environ, "SSH_AUTH_SOCK="+listener.Addr().String())
	return nil
}

// An agentListener removes the directory that kept its socket private.
type agentListener struct {
	net.Listener
	dir string
}

func listenForAgent() (net.Listener, error) {
	dir, err := os.MkdirTemp("", "ssh-")
	if err != nil {
		return nil, err
	}
	listener, err := net.Listen("unix", dir+"/agent")
	if err != nil {
		os.Remove(dir)
		return nil, err
	}
	return agentListener{listener, dir}, nil
}

func (l agentListener) Close() error {
	defer os.Remove(l.dir)
	return l.Listener.Close()
}
