package kvctl

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	ucli "github.com/urfave/cli/v2"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/kv/exitcode"
)

func (t *tool) user() *ucli.Command {
	name := t.Name + " user "
	interactive := func() ucli.Flag {
		return &ucli.BoolFlag{Name: "interactive", Value: true, Usage: "prompt for the password; false reads it from standard input"}
	}
	one := func(verb string) operands {
		return operands{1, 1, "user " + verb + " command requires user name as its argument"}
	}
	return &ucli.Command{
		Name: "user", Usage: "Manage users", Description: name + "add alice\n" + name + "grant-role alice web",
		Subcommands: []*ucli.Command{
			{
				Name: "add", ArgsUsage: "NAME[:PASSWORD]", Usage: "Create a user", Description: name + "add alice",
				Flags: []ucli.Flag{
					interactive(),
					&ucli.StringFlag{Name: "new-user-password", Usage: "`PASSWORD` of the user"},
					&ucli.BoolFlag{Name: "no-password", Usage: "create a user without a password, for certificate authentication"},
				},
				Action: t.connected(one("add"), userAdd),
			}, {
				Name: "delete", ArgsUsage: "NAME", Usage: "Delete a user", Description: name + "delete alice",
				Action: t.short(one("delete"), func(ctx context.Context, r *request) error {
					response, err := r.store.UserDelete(ctx, r.args[0])
					return r.confirm((*pb.AuthUserDeleteResponse)(response), err, "User "+r.args[0]+" deleted")
				}),
			}, {
				Name: "get", ArgsUsage: "NAME", Usage: "Print the roles of a user", Description: name + "get alice --detail",
				Flags:  []ucli.Flag{&ucli.BoolFlag{Name: "detail", Usage: "also print the permissions of the roles"}},
				Action: t.short(one("get"), userGet),
			}, {
				Name: "list", Usage: "List the users", Description: name + "list",
				Action: t.short(operands{0, 0, "user list command requires no arguments"}, func(ctx context.Context, r *request) error {
					response, err := r.store.UserList(ctx)
					if err != nil {
						return err
					}
					return r.out.Say((*pb.AuthUserListResponse)(response), "%s", lines(response.Users))
				}),
			}, {
				Name: "passwd", ArgsUsage: "NAME", Usage: "Change a password", Description: name + "passwd alice",
				Flags: []ucli.Flag{interactive()},
				Action: t.connected(one("passwd"), func(ctx context.Context, r *request) error {
					password, err := r.newPassword(r.args[0])
					if err != nil {
						return err
					}
					ctx, cancel := r.within(ctx)
					defer cancel()
					response, err := r.store.UserChangePassword(ctx, r.args[0], password)
					return r.confirm((*pb.AuthUserChangePasswordResponse)(response), err, "Password updated")
				}),
			}, {
				Name: "grant-role", ArgsUsage: "NAME ROLE", Usage: "Grant a role to a user", Description: name + "grant-role alice web",
				Action: t.short(operands{2, 2, "user grant command requires user name and role name as its argument"}, func(ctx context.Context, r *request) error {
					response, err := r.store.UserGrantRole(ctx, r.args[0], r.args[1])
					return r.confirm((*pb.AuthUserGrantRoleResponse)(response), err, "Role "+r.args[1]+" is granted to user "+r.args[0])
				}),
			}, {
				Name: "revoke-role", ArgsUsage: "NAME ROLE", Usage: "Revoke a role from a user", Description: name + "revoke-role alice web",
				Action: t.short(operands{2, 2, "user revoke-role requires user name and role name as its argument"}, func(ctx context.Context, r *request) error {
					response, err := r.store.UserRevokeRole(ctx, r.args[0], r.args[1])
					return r.confirm((*pb.AuthUserRevokeRoleResponse)(response), err, "Role "+r.args[1]+" is revoked from user "+r.args[0])
				}),
			},
		},
	}
}

func userAdd(ctx context.Context, r *request) error {
	user, password, given := r.args[0], r.String("new-user-password"), false
	switch {
	case r.Bool("no-password"):
		password = ""
	case password == "":
		if user, password, given = strings.Cut(user, ":"); user == "" && given {
			return exitcode.Errorf(exitcode.BadArgs, "empty user name is not allowed")
		}
		if !given {
			var err error
			if password, err = r.newPassword(user); err != nil {
				return err
			}
		}
	}
	ctx, cancel := r.within(ctx)
	defer cancel()
	response, err := r.store.UserAddWithOptions(ctx, user, password, &clientv3.UserAddOptions{NoPassword: r.Bool("no-password")})
	return r.confirm((*pb.AuthUserAddResponse)(response), err, "User "+user+" created")
}

// newPassword asks for a password twice, or reads a line of standard input, which may be
// empty.
func (r *request) newPassword(user string) (string, error) {
	if !r.Bool("interactive") {
		text, err := bufio.NewReader(r.tool.In).ReadString('\n')
		if errors.Is(err, io.EOF) {
			err = nil
		}
		return strings.TrimSpace(text), err
	}
	password, err := askSecret("Password of " + user + ": ")
	if err == nil && password == "" {
		err = errors.New("empty password")
	}
	if err != nil {
		return "", exitcode.Errorf(exitcode.BadArgs, "failed to ask password: %w", err)
	}
	again, err := askSecret("Type password of " + user + " again for confirmation: ")
	if err != nil {
		return "", exitcode.Errorf(exitcode.BadArgs, "failed to ask password: %w", err)
	}
	if again != password {
		return "", exitcode.Errorf(exitcode.BadArgs, "given passwords are different")
	}
	return password, nil
}

func userGet(ctx context.Context, r *request) error {
	user, err := r.store.UserGet(ctx, r.args[0])
	if err != nil {
		return err
	}
	if !r.Bool("detail") {
		text := "User: " + r.args[0] + "\nRoles:"
		for _, role := range user.Roles {
			text += " " + role
		}
		return r.out.Say((*pb.AuthUserGetResponse)(user), "%s\n", text)
	}
	fmt.Fprintf(r.tool.Out, "User: %s\n", r.args[0])
	for _, name := range user.Roles {
		role, err := r.store.RoleGet(ctx, name)
		if err != nil {
			return err
		}
		fmt.Fprintln(r.tool.Out)
		if err := r.out.Role(name, (*pb.AuthRoleGetResponse)(role)); err != nil {
			return err
		}
	}
	return nil
}
