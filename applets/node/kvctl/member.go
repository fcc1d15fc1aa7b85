package kvctl

import (
	"context"
	"strconv"
	"strings"

	ucli "github.com/urfave/cli/v2"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/kv/exitcode"
)

func (t *tool) member() *ucli.Command {
	name := t.Name + " member "
	urls := &ucli.StringFlag{Name: "peer-urls", Usage: "comma-separated peer `URLS` of the member"}
	one := operands{1, 1, "member ID is not provided"}
	return &ucli.Command{
		Name: "member", Usage: "Manage cluster membership", Description: name + "list -w table\n" + name + "add m4 --peer-urls https://10.0.0.4:2380",
		Subcommands: []*ucli.Command{
			{
				Name: "list", Usage: "List the members", Description: name + "list -w table",
				Flags:  []ucli.Flag{&ucli.StringFlag{Name: "consistency", Value: "l", Usage: "l (linearizable) or s (serializable, this member's view)"}},
				Action: t.short(noOperands(), memberList),
			}, {
				Name: "add", ArgsUsage: "NAME", Usage: "Add a member; do this before starting it", Description: name + "add m4 --peer-urls https://10.0.0.4:2380",
				Flags:  []ucli.Flag{urls, &ucli.BoolFlag{Name: "learner", Usage: "add it as a non-voting learner"}},
				Action: t.short(operands{0, -1, ""}, memberAdd),
			}, {
				Name: "promote", ArgsUsage: "MEMBER-ID", Usage: "Promote a learner to a voter", Description: name + "promote 8e9e05c52164694d",
				Action: t.short(one, memberAction("promoted in", func(ctx context.Context, r *request, id uint64) (changed, error) {
					response, err := r.store.MemberPromote(ctx, id)
					return (*pb.MemberPromoteResponse)(response), err
				})),
			}, {
				Name: "remove", ArgsUsage: "MEMBER-ID", Usage: "Remove a member permanently", Description: name + "remove 8e9e05c52164694d",
				Action: t.short(one, memberAction("removed from", func(ctx context.Context, r *request, id uint64) (changed, error) {
					response, err := r.store.MemberRemove(ctx, id)
					return (*pb.MemberRemoveResponse)(response), err
				})),
			}, {
				Name: "replace", ArgsUsage: "MEMBER-ID NAME", Usage: "Add a member, and remove the old one once the new one has caught up",
				Description: name + "replace 8e9e05c52164694d m4 --peer-urls https://10.0.0.4:2380",
				Flags:       []ucli.Flag{urls},
				Action:      t.long(operands{2, 2, "member replace needs the ID of the old member and the name of the new one"}, memberReplace),
			}, {
				Name: "update", ArgsUsage: "MEMBER-ID", Usage: "Update a member's peer URLs", Description: name + "update 8e9e05c52164694d --peer-urls https://10.0.0.5:2380",
				Flags: []ucli.Flag{urls},
				Action: t.short(one, memberAction("updated in", func(ctx context.Context, r *request, id uint64) (changed, error) {
					if r.String("peer-urls") == "" {
						return nil, exitcode.Errorf(exitcode.BadArgs, "member peer urls not provided")
					}
					response, err := r.store.MemberUpdate(ctx, id, strings.Split(r.String("peer-urls"), ","))
					return (*pb.MemberUpdateResponse)(response), err
				})),
			},
		},
	}
}

type changed interface{ GetHeader() *pb.ResponseHeader }

// memberAction makes an action of a change of the member that the first operand names.
func memberAction(done string, change func(context.Context, *request, uint64) (changed, error)) action {
	return func(ctx context.Context, r *request) error {
		id, err := strconv.ParseUint(r.args[0], 16, 64)
		if err != nil {
			return exitcode.Errorf(exitcode.BadArgs, "bad member ID arg (%w), expecting ID in Hex", err)
		}
		response, err := change(ctx, r, id)
		if err != nil {
			return err
		}
		return r.out.Say(response, "Member %16x %s cluster %16x\n", id, done, response.GetHeader().GetClusterId())
	}
}

func memberList(ctx context.Context, r *request) error {
	options, err := consistency(r.Context)
	if err != nil {
		return err
	}
	members, err := r.store.MemberList(ctx, options...)
	if err != nil {
		return err
	}
	return r.out.Members((*pb.MemberListResponse)(members))
}

func memberAdd(ctx context.Context, r *request) error {
	urls := r.String("peer-urls")
	switch {
	case len(r.args) == 0:
		return exitcode.Errorf(exitcode.BadArgs, "member name not provided")
	case len(r.args) > 1:
		text := "too many arguments"
		for _, arg := range r.args {
			if strings.HasPrefix(strings.ToLower(arg), "http") {
				text += ", did you mean --peer-urls=" + arg
			}
		}
		return exitcode.Errorf(exitcode.BadArgs, "%s", text)
	case urls == "":
		return exitcode.Errorf(exitcode.BadArgs, "member peer urls not provided")
	}
	_, err := r.addMember(ctx, r.args[0], r.Bool("learner"))
	return err
}

// addMember prints what the new member has to be started with.
func (r *request) addMember(ctx context.Context, name string, learner bool) (id uint64, err error) {
	add, as, urls := r.store.MemberAdd, " ", r.String("peer-urls")
	if learner {
		add, as = r.store.MemberAddAsLearner, " as learner "
	}
	response, err := add(ctx, strings.Split(urls, ","))
	if err != nil {
		return 0, err
	}
	var cluster []string
	for _, m := range response.Members {
		called := m.GetName()
		if m.GetID() == response.Member.GetID() {
			called = name
		}
		for _, url := range m.GetPeerURLs() {
			cluster = append(cluster, called+"="+url)
		}
	}
	return response.Member.GetID(), r.out.Say((*pb.MemberAddResponse)(response),
		"Member %16x added%sto cluster %16x\n\nETCD_NAME=%q\nETCD_INITIAL_CLUSTER=%q\nETCD_INITIAL_ADVERTISE_PEER_URLS=%q\nETCD_INITIAL_CLUSTER_STATE=\"existing\"\n",
		response.Member.GetID(), as, response.Header.GetClusterId(), name, strings.Join(cluster, ","), urls)
}
