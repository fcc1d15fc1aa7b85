package inspect

import (
	"strings"

	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/firewall"
)

// withOpenedPorts adds to the lines of a plan what "allow deployed" would open.
func (s Server) withOpenedPorts(outline project.Outline, lines []project.Problem) ([]project.Problem, error) {
	for _, service := range outline.Services {
		added, warning, err := firewall.Host{Root: string(s.Root)}.Foresee(outline.Group, service)
		if err != nil {
			return lines, err
		}
		if warning != "" {
			lines = append(lines, project.Problem{Service: service.Name, Text: warning})
		}
		if len(added) > 0 {
			text := "opens the firewall with '" + strings.Join(added, "' and '") + "'"
			lines = append(lines, project.Problem{Service: service.Name, Text: text})
		}
	}
	return lines, nil
}
