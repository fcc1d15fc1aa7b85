package kvctl

import (
	"context"
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/kv/exitcode"
)

func (t *tool) get() *ucli.Command {
	return &ucli.Command{
		Name: "get", ArgsUsage: "KEY [RANGE-END]", Usage: "Print keys and their values",
		Description: t.Name + " get greeting\n" + t.Name + " get --prefix /web/ --keys-only",
		Flags:       getFlags(),
		Action:      t.atMost(2, t.connected(operands{0, -1, ""}, get)),
	}
}

func getFlags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.BoolFlag{Name: "prefix", Usage: "select all keys with the prefix KEY"},
		&ucli.BoolFlag{Name: "from-key", Usage: "select all keys greater than or equal to KEY"},
		&ucli.Int64Flag{Name: "limit", Usage: "maximum `NUMBER` of results"},
		&ucli.Int64Flag{Name: "rev", Usage: "read at `REVISION`"},
		&ucli.StringFlag{Name: "order", Usage: "sort order: ASCEND or DESCEND"},
		&ucli.StringFlag{Name: "sort-by", Usage: "sort by CREATE, KEY, MODIFY, VALUE or VERSION"},
		&ucli.BoolFlag{Name: "keys-only", Usage: "print only the keys"},
		&ucli.BoolFlag{Name: "count-only", Usage: "print only the count (needs --write-out=fields)"},
		&ucli.BoolFlag{Name: "print-value-only", Usage: "print only the values"},
		&ucli.StringFlag{Name: "consistency", Value: "l", Usage: "l (linearizable) or s (serializable, needs no quorum)"},
		&ucli.Int64Flag{Name: "min-create-rev", Usage: "only keys created at `REVISION` or later"},
		&ucli.Int64Flag{Name: "max-create-rev", Usage: "only keys created at `REVISION` or earlier"},
		&ucli.Int64Flag{Name: "min-mod-rev", Usage: "only keys last modified at `REVISION` or later"},
		&ucli.Int64Flag{Name: "max-mod-rev", Usage: "only keys last modified at `REVISION` or earlier"},
		&ucli.BoolFlag{Name: "stream", Usage: "no effect: large responses are always streamed"},
	}
}

func get(ctx context.Context, r *request) error {
	key, options, err := getOptions(r.Context, r.args)
	if err != nil {
		return err
	}
	if r.Bool("count-only") && !r.out.Fields() {
		return exitcode.Errorf(exitcode.BadArgs, "--count-only is only for `--write-out=fields`")
	}
	if r.out.ValueOnly = r.Bool("print-value-only"); r.out.ValueOnly && !r.out.Simple() {
		return exitcode.Errorf(exitcode.BadArgs, "print-value-only is only for `--write-out=simple`")
	}
	if streams(r.Context) {
		return r.out.Range(r.scan(ctx, key, options...))
	}
	ctx, cancel := r.within(ctx)
	defer cancel()
	response, err := r.store.Get(ctx, key, options...)
	if err != nil {
		return err
	}
	return r.out.Get(response)
}

// streams says whether the answer can come in parts: all of a range, in order of the keys.
func streams(flags *ucli.Context) bool {
	options := []string{"limit", "order", "sort-by", "count-only", "min-create-rev", "max-create-rev", "min-mod-rev", "max-mod-rev"}
	return !slices.ContainsFunc(options, flags.IsSet)
}

// getOptions turns a command line of get into what the client library takes.
func getOptions(flags *ucli.Context, args []string) (key string, options []clientv3.OpOption, err error) {
	prefix, fromKey := flags.Bool("prefix"), flags.Bool("from-key")
	switch {
	case len(args) == 0:
		return "", nil, exitcode.Errorf(exitcode.BadArgs, "get command needs one argument as key and an optional argument as range_end")
	case flags.Bool("keys-only") && flags.Bool("count-only"):
		return "", nil, exitcode.Errorf(exitcode.BadArgs, "`--keys-only` and `--count-only` cannot be set at the same time, choose one")
	}
	key, options, err = keyRange(args, prefix, fromKey)
	if err != nil {
		return "", nil, err
	}
	mode, err := consistency(flags)
	if err != nil {
		return "", nil, err
	}
	options = append(options, mode...)
	sorted, err := order(flags.String("sort-by"), flags.String("order"))
	if err != nil {
		return "", nil, err
	}
	options = append(options, sorted, clientv3.WithLimit(flags.Int64("limit")), clientv3.WithRev(max(0, flags.Int64("rev"))))
	if flags.Bool("keys-only") {
		options = append(options, clientv3.WithKeysOnly())
	}
	if flags.Bool("count-only") {
		options = append(options, clientv3.WithCountOnly())
	}
	for _, filter := range []struct {
		min, max         string
		withMin, withMax func(int64) clientv3.OpOption
	}{
		{"min-create-rev", "max-create-rev", clientv3.WithMinCreateRev, clientv3.WithMaxCreateRev},
		{"min-mod-rev", "max-mod-rev", clientv3.WithMinModRev, clientv3.WithMaxModRev},
	} {
		low, high := flags.Int64(filter.min), flags.Int64(filter.max)
		if high > 0 && low > high {
			return "", nil, exitcode.Errorf(exitcode.BadFeature, "--%s(=%d) > --%s(=%d)", filter.min, low, filter.max, high)
		}
		options = append(options, filter.withMin(low), filter.withMax(high))
	}
	return key, options, nil
}

// keyRange reads the operands KEY [RANGE-END] with --prefix and --from-key.
func keyRange(args []string, prefix, fromKey bool) (key string, options []clientv3.OpOption, err error) {
	key = args[0]
	switch {
	case prefix && fromKey:
		return "", nil, exitcode.Errorf(exitcode.BadArgs, "`--prefix` and `--from-key` cannot be set at the same time, choose one")
	case len(args) > 1 && (prefix || fromKey):
		return "", nil, exitcode.Errorf(exitcode.BadArgs, "too many arguments, only accept one argument when `--prefix` or `--from-key` is set")
	case len(args) > 1:
		return key, []clientv3.OpOption{clientv3.WithRange(args[1])}, nil
	case (prefix || fromKey) && key == "":
		return "\x00", []clientv3.OpOption{clientv3.WithFromKey()}, nil
	case prefix:
		return key, []clientv3.OpOption{clientv3.WithPrefix()}, nil
	case fromKey:
		return key, []clientv3.OpOption{clientv3.WithFromKey()}, nil
	}
	return key, nil, nil
}

func consistency(flags *ucli.Context) ([]clientv3.OpOption, error) {
	switch value := flags.String("consistency"); value {
	case "s":
		return []clientv3.OpOption{clientv3.WithSerializable()}, nil
	case "l":
		return nil, nil
	default:
		return nil, exitcode.Errorf(exitcode.BadFeature, "unknown consistency flag %q", value)
	}
}

func order(by, direction string) (clientv3.OpOption, error) {
	targets := map[string]clientv3.SortTarget{
		"": clientv3.SortByKey, "KEY": clientv3.SortByKey, "CREATE": clientv3.SortByCreateRevision,
		"MODIFY": clientv3.SortByModRevision, "VALUE": clientv3.SortByValue, "VERSION": clientv3.SortByVersion,
	}
	directions := map[string]clientv3.SortOrder{"": clientv3.SortNone, "ASCEND": clientv3.SortAscend, "DESCEND": clientv3.SortDescend}
	target, ok := targets[strings.ToUpper(by)]
	if !ok {
		return nil, exitcode.Errorf(exitcode.BadFeature, "bad sort target %v", by)
	}
	sorted, ok := directions[strings.ToUpper(direction)]
	if !ok {
		return nil, exitcode.Errorf(exitcode.BadFeature, "bad sort order %v", direction)
	}
	return clientv3.WithSort(target, sorted), nil
}
