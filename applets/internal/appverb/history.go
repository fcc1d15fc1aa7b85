package appverb

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
)

// History lists the revisions of the group that is the first operand.
func (c *Command) History(ctx *ucli.Context) error {
	var all []catalog.PastRevision
	err := c.WithClient(ctx, func(client *apps.Client) (err error) {
		all, err = client.History(ctx.Context, ctx.Args().First())
		return err
	})
	if err != nil {
		return err
	}
	if c.Words.OfNodectl {
		return ctl.PrintRows(c.Out, ctx, all, rowsOfGroup(all))
	}
	return ctl.PrintRows(c.Out, ctx, all, rowsOfApplication(all))
}

func rowsOfGroup(all []catalog.PastRevision) [][]string {
	rows := [][]string{{"REVISION", "TIME", "AUTHOR", "SELECTOR", "CONFIG", "PHASE", "NOTE"}}
	for _, r := range all {
		config := fmt.Sprintf("%.12s", cmp.Or(r.Digest, "(deleted)"))
		rows = append(rows, []string{strconv.Itoa(r.Number), r.Time.Format(time.RFC3339), r.Author, DescribeSelector(r.Revision), config, string(r.Phase), r.Note})
	}
	return rows
}

// rowsOfApplication gives a revision a line for its note, and one for each service that it has changed.
func rowsOfApplication(all []catalog.PastRevision) [][]string {
	const tableWidth, longestAuthor, gap = 100, 16, 2
	const blank = " " // an empty cell would be printed as a dash
	authorWidth, phaseWidth := len("AUTHOR"), len("PHASE")
	for _, r := range all {
		authorWidth, phaseWidth = max(authorWidth, min(len(r.Author), longestAuthor)), max(phaseWidth, len(r.Phase))
	}
	width := tableWidth - len("REVISION") - len("2006-01-02T15:04:05Z") - authorWidth - phaseWidth - 4*gap
	rows := [][]string{{"REVISION", "TIME", "AUTHOR", "PHASE", "CHANGES"}}
	for _, r := range all {
		lines := wrap(r.Note, width)
		for _, change := range r.Changes {
			lines = append(lines, wrap(change.Text(), width)...)
		}
		if len(lines) == 0 {
			lines = []string{""}
		}
		rows = append(rows, []string{strconv.Itoa(r.Number), r.Time.UTC().Format(time.RFC3339), shorten(r.Author, longestAuthor), string(r.Phase), lines[0]})
		for _, line := range lines[1:] {
			rows = append(rows, []string{blank, blank, blank, blank, line})
		}
	}
	return rows
}

// wrap indents all lines but the first.
func wrap(text string, width int) (lines []string) {
	const indent = "  "
	for word := range strings.FieldsSeq(text) {
		word = shorten(word, width-len(indent))
		switch last := len(lines) - 1; {
		case last < 0:
			lines = []string{word}
		case len(lines[last]+" "+word) <= width:
			lines[last] += " " + word
		default:
			lines = append(lines, indent+word)
		}
	}
	return lines
}

// shorten drops the middle of a text, because the end of an image's name has its tag.
func shorten(text string, width int) string {
	const dots = "..."
	letters := []rune(text)
	if len(letters) <= width {
		return text
	}
	head := (width - len(dots)) / 2
	tail := width - len(dots) - head
	return string(letters[:head]) + dots + string(letters[len(letters)-tail:])
}
