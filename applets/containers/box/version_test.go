package box

import (
	"os"
	"strings"
	"testing"
)

func TestDockerVersionIsThatOfTheModule(t *testing.T) {
	modules, err := os.ReadFile("../../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(modules), "github.com/docker/cli v"+dockerCLIVersion+"+") {
		t.Errorf("go.mod has another version of github.com/docker/cli than %s: change dockerCLIVersion", dockerCLIVersion)
	}
}
