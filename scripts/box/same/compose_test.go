//go:build full || node

package same

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// busybox makes the image that the services run.
const busybox = "mkdir -p fs/bin fs/www; cp /bin/busybox fs/bin; for t in sh httpd wget echo sleep cat; do ln -s busybox fs/bin/$t; done; tar -C fs -c . | docker import - busybox"

// TestCompose brings up three services with the real docker compose, below the newest docker
// and below box.
func TestCompose(t *testing.T) {
	for name, client := range map[string]string{"docker": filepath.Join(peers(t), "new"), "box": boxAsDocker(t)} {
		t.Run(name, func(t *testing.T) {
			s := startBoxd(t, "compose", client)
			if err := os.Symlink(filepath.Join(peers(t), "new/cli-plugins"), filepath.Join(s.dir, "cli-plugins")); err != nil {
				t.Fatal(err)
			}
			text, err := os.ReadFile("testdata/compose/compose.yaml")
			if err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(s.dir, "compose.yaml"), text, 0o644); err != nil {
				t.Fatal(err)
			}
			for _, step := range []struct{ line, want string }{
				{busybox, "exit: <nil>"},
				{"docker compose up -d --wait web reader", "Container shop-web-1 Healthy"},
				{"docker compose logs --no-log-prefix reader", "from the writer\nexit: <nil>"},
				{"curl -s http://127.0.0.1:8099/index.html", "from the writer\nexit: <nil>"},
				{"docker compose ps -a --format '{{.Service}} {{.State}} {{.ExitCode}} {{.Health}}' | sort", "reader running 0 \nweb running 0 healthy\nwriter exited 0 \n"},
				{"docker compose exec web cat /www/index.html", "from the writer\nexit: <nil>"},
				{"docker compose up -d", "Container shop-web-1 Running"},
				{"docker compose down -v -t 1", "Network shop_default Removed"},
				{"docker ps -aq; docker volume ls -q; docker network ls -q | wc -l", "3\nexit: <nil>"},
			} {
				if got := s.run(step.line); !strings.Contains(got, step.want) {
					t.Fatalf("%s\n%s\nwant: %s", step.line, got, step.want)
				}
			}
		})
	}
}
