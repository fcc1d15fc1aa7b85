//go:build full

package application

import (
	"fmt"
	"net/http"
	"os/exec"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// The S3 server on the gateway.
const (
	s3Address = lab.Gateway + ":9000"
	s3Bucket  = "s3:http://" + s3Address + "/backups"
	s3User    = "backups"
	s3Secret  = "a-secret-of-s3"
)

// pushRestic puts builds of the same versions in the place of the default image, and of the one of earlier releases.
func (s *site) pushRestic() {
	for _, version := range []string{"0.18.1", "0.20.0"} {
		program := s.conda("restic="+version) + "/bin/restic"
		s.push("restic/restic:"+version, s.layer(map[string]string{"restic": program}, "/usr/bin/env"), v1.Config{}) // which brings the dynamic loader
	}
}

// startS3 runs MinIO, which scripts/kv/peers/minio must have installed: the lab has no way out.
func (s *site) startS3() {
	program := strings.TrimSpace(s.Host(s.Source + "/scripts/kv/peers/minio"))
	minio := exec.CommandContext(s.T.Context(), program, "server", "--quiet", "--address", s3Address, s.T.TempDir())
	minio.Env = []string{"HOME=" + s.Dir, "MINIO_ROOT_USER=" + s3User, "MINIO_ROOT_PASSWORD=" + s3Secret, "MINIO_BROWSER=off", "MINIO_UPDATE=off"}
	s.Check(minio.Start())
	s.T.Cleanup(func() { _ = minio.Wait() }) // the context has killed it
	s.Await("MinIO is ready", func() error {
		response, err := http.Get("http://" + s3Address + "/minio/health/cluster")
		if err != nil {
			return err
		}
		_ = response.Body.Close() // it is empty
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("it responds %s", response.Status)
		}
		return nil
	})
}
