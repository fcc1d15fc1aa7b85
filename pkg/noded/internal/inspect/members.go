package inspect

import (
	"context"

	"github.com/corebox-os/corebox/pkg/app/node/workload"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// sendMembers responds to Outline.Members.
func (s Server) sendMembers(ctx context.Context, query project.MemberQuery, out *response[project.Problem]) error {
	members, err := workload.Node{Root: s.Root}.Members(ctx)
	if err != nil {
		return err
	}
	for _, m := range members.Answer(query) {
		if err := out.send(project.Problem{Member: &m}); err != nil {
			return err
		}
	}
	return nil
}
