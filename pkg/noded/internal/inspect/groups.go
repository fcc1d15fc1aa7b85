package inspect

import (
	"context"
	"os"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/node/workload"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/firewall"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

func (s Server) foresee(ctx context.Context, g nodeapi.GroupWith[project.Outline]) ([]project.OutlineReply, error) {
	outline := g.Body
	if outline.Members != nil {
		return s.members(ctx, *outline.Members)
	}
	if last, exists := provision.ReadLastOutput(string(s.Root), g.Name); exists && outline.Output && last.Digest == outline.Document {
		return []project.OutlineReply{{Output: &project.Output{Service: last.Unit, Text: s.Root.SecretRedactor().Replace(last.Text)}}}, nil
	}
	outline.Group, outline.NoEngine = g.Name, !boxconn.InUse(s.Root)
	problems, err := helpercall.Foresee(ctx, string(s.Root), outline, os.Stderr)
	if err != nil {
		return nil, err
	}
	return s.withOpenedPorts(outline, problems)
}

func (s Server) repair(ctx context.Context, g nodeapi.Group) (project.Verdict, error) {
	return s.Repair(ctx, g.Name)
}

func (s Server) waitOfUpgrade(_ context.Context, g nodeapi.Group) (entrance.Wait, error) {
	return entrance.ReadWait(projectdir.Local{Root: string(s.Root), Group: g.Name})
}

func (s Server) openNow(_ context.Context, g nodeapi.Group, _ *response[none]) error {
	return entrance.AskToOpen(projectdir.Local{Root: string(s.Root), Group: g.Name})
}

// members responds to Outline.Members.
func (s Server) members(ctx context.Context, query project.MemberQuery) (lines []project.OutlineReply, err error) {
	members, err := workload.Node{Root: s.Root}.Members(ctx)
	if err != nil {
		return nil, err
	}
	for _, m := range members.Answer(query) {
		lines = append(lines, project.OutlineReply{Member: &m})
	}
	return lines, nil
}

// withOpenedPorts adds to the lines of a plan what "allow deployed" would open.
func (s Server) withOpenedPorts(outline project.Outline, lines []project.OutlineReply) ([]project.OutlineReply, error) {
	for _, service := range outline.Services {
		added, warning, err := firewall.Host{Root: string(s.Root)}.Foresee(outline.Group, service)
		if err != nil {
			return lines, err
		}
		if warning != "" {
			lines = append(lines, project.OutlineReply{Problem: &project.Problem{Service: service.Name, Text: warning}})
		}
		if len(added) > 0 {
			text := "opens the firewall with '" + strings.Join(added, "' and '") + "'"
			lines = append(lines, project.OutlineReply{Problem: &project.Problem{Service: service.Name, Text: text}})
		}
	}
	return lines, nil
}
