package kvctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	ucli "github.com/urfave/cli/v2"
	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/kv/exitcode"
)

// users are the verbs about who may do what.
func (t *tool) users() []*ucli.Command { return []*ucli.Command{t.auth(), t.user(), t.role()} }

func (t *tool) auth() *ucli.Command {
	name := t.Name + " auth "
	none := func(verb string) operands {
		return operands{0, 0, "auth " + verb + " command does not accept any arguments"}
	}
	return &ucli.Command{
		Name: "auth", Usage: "Manage authentication", Description: name + "enable\n" + name + "status",
		Subcommands: []*ucli.Command{
			{
				Name: "enable", Usage: "Enable authentication; the root user must exist", Description: name + "enable",
				Action: t.short(none("enable"), authEnable),
			}, {
				Name: "disable", Usage: "Disable authentication", Description: name + "disable --user root",
				Action: t.short(none("disable"), func(ctx context.Context, r *request) error {
					if _, err := r.store.AuthDisable(ctx); err != nil {
						return err
					}
					fmt.Fprintln(t.Out, "Authentication Disabled")
					return nil
				}),
			}, {
				Name: "status", Usage: "Print whether authentication is enabled", Description: name + "status",
				Action: t.short(none("status"), func(ctx context.Context, r *request) error {
					status, err := r.store.AuthStatus(ctx)
					if err != nil {
						return err
					}
					return r.out.Say((*pb.AuthStatusResponse)(status), "Authentication Status: %v\nAuthRevision: %v\n", status.Enabled, status.AuthRevision)
				}),
			},
		},
	}
}

// authEnable gives the user root the role root first, if that has not been done.
func authEnable(ctx context.Context, r *request) error {
	_, err := r.store.AuthEnable(ctx)
	if errors.Is(err, rpctypes.ErrRootRoleNotExist) {
		if _, err := r.store.RoleAdd(ctx, "root"); err != nil && !errors.Is(err, rpctypes.ErrRoleAlreadyExist) {
			return err
		}
		if _, err := r.store.UserGrantRole(ctx, "root", "root"); err != nil {
			return err
		}
		_, err = r.store.AuthEnable(ctx)
	}
	if err != nil {
		return err
	}
	fmt.Fprintln(r.tool.Out, "Authentication Enabled")
	return nil
}

func (t *tool) role() *ucli.Command {
	name := t.Name + " role "
	rangeFlags := func() []ucli.Flag {
		return []ucli.Flag{
			&ucli.BoolFlag{Name: "prefix", Usage: "select all keys with the prefix KEY"},
			&ucli.BoolFlag{Name: "from-key", Usage: "select all keys greater than or equal to KEY"},
		}
	}
	one := func(verb string) operands {
		return operands{1, 1, "role " + verb + " command requires role name as its argument"}
	}
	return &ucli.Command{
		Name: "role", Usage: "Manage roles", Description: name + "add web\n" + name + "grant-permission web readwrite --prefix /web/",
		Subcommands: []*ucli.Command{
			{
				Name: "add", ArgsUsage: "ROLE", Usage: "Create a role without permissions", Description: name + "add web",
				Action: t.short(one("add"), func(ctx context.Context, r *request) error {
					response, err := r.store.RoleAdd(ctx, r.args[0])
					return r.confirm((*pb.AuthRoleAddResponse)(response), err, "Role "+r.args[0]+" created")
				}),
			}, {
				Name: "delete", ArgsUsage: "ROLE", Usage: "Delete a role", Description: name + "delete web",
				Action: t.short(one("delete"), func(ctx context.Context, r *request) error {
					response, err := r.store.RoleDelete(ctx, r.args[0])
					return r.confirm((*pb.AuthRoleDeleteResponse)(response), err, "Role "+r.args[0]+" deleted")
				}),
			}, {
				Name: "get", ArgsUsage: "ROLE", Usage: "Print the permissions of a role", Description: name + "get web",
				Action: t.short(one("get"), func(ctx context.Context, r *request) error {
					response, err := r.store.RoleGet(ctx, r.args[0])
					if err != nil {
						return err
					}
					return r.out.Role(r.args[0], (*pb.AuthRoleGetResponse)(response))
				}),
			}, {
				Name: "list", Usage: "List the roles", Description: name + "list",
				Action: t.short(operands{0, 0, "role list command requires no arguments"}, func(ctx context.Context, r *request) error {
					response, err := r.store.RoleList(ctx)
					if err != nil {
						return err
					}
					return r.out.Say((*pb.AuthRoleListResponse)(response), "%s", lines(response.Roles))
				}),
			}, {
				Name: "grant-permission", ArgsUsage: "ROLE read|write|readwrite KEY [RANGE-END]", Usage: "Grant a role access to keys",
				Description: name + "grant-permission web readwrite --prefix /web/", Flags: rangeFlags(),
				Action: t.atMost(4, t.short(operands{3, -1, "role grant command requires role name, permission type, and key [endkey] as its argument"}, roleGrant)),
			}, {
				Name: "revoke-permission", ArgsUsage: "ROLE KEY [RANGE-END]", Usage: "Revoke a role's access to keys",
				Description: name + "revoke-permission web --prefix /web/", Flags: rangeFlags(),
				Action: t.atMost(3, t.short(operands{2, -1, "role revoke-permission command requires role name and key [endkey] as its argument"}, roleRevoke)),
			},
		},
	}
}

func lines(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return strings.Join(names, "\n") + "\n"
}

func roleGrant(ctx context.Context, r *request) error {
	kind, ok := authpb.Permission_Type_value[strings.ToUpper(r.args[1])]
	if !ok {
		return exitcode.Errorf(exitcode.BadArgs, "invalid permission type: %s", r.args[1])
	}
	key, end, err := r.permissionRange(r.args[2:])
	if err != nil {
		return err
	}
	response, err := r.store.RoleGrantPermission(ctx, r.args[0], key, end, clientv3.PermissionType(kind))
	return r.confirm((*pb.AuthRoleGrantPermissionResponse)(response), err, "Role "+r.args[0]+" updated")
}

func roleRevoke(ctx context.Context, r *request) error {
	key, end, err := r.permissionRange(r.args[1:])
	if err != nil {
		return err
	}
	what := fmt.Sprintf("range [%s, %s)", r.args[1], end)
	switch end {
	case "":
		what = "key " + r.args[1]
	case "\x00":
		what = fmt.Sprintf("range [%s, <open ended>", r.args[1])
	}
	response, err := r.store.RoleRevokePermission(ctx, r.args[0], key, end)
	return r.confirm((*pb.AuthRoleRevokePermissionResponse)(response), err, "Permission of "+what+" is revoked from role "+r.args[0])
}

// permissionRange reads KEY [RANGE-END] with --prefix and --from-key. An end of one zero
// byte is open.
func (r *request) permissionRange(args []string) (key, end string, err error) {
	prefix, fromKey := r.Bool("prefix"), r.Bool("from-key")
	switch {
	case prefix && fromKey:
		return "", "", exitcode.Errorf(exitcode.BadArgs, "--from-key and --prefix flags are mutually exclusive")
	case len(args) > 1 && prefix:
		return "", "", exitcode.Errorf(exitcode.BadArgs, "unexpected endkey argument with --prefix flag")
	case len(args) > 1 && fromKey:
		return "", "", exitcode.Errorf(exitcode.BadArgs, "unexpected endkey argument with --from-key flag")
	case len(args) > 1:
		end = args[1]
	case fromKey, prefix && args[0] == "":
		end = "\x00"
	case prefix:
		end = clientv3.GetPrefixRangeEnd(args[0])
	}
	return cmp.Or(args[0], "\x00"), end, nil
}
