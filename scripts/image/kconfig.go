package main

import "github.com/corebox-os/corebox/scripts/image/root"

// kernelConfig adds the kernel's configuration where kubeadm's preflight checks look for it.
func (s *base) kernelConfig(t *root.Tree) error {
	text, err := s.read(kernelPackage(s.arch), "boot/config-"+s.kernel)
	if err != nil {
		return err
	}
	t.Text("usr/lib/modules/"+s.kernel+"/config", text)
	return nil
}
