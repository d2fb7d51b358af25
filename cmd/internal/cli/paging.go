package cli

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/spf13/cobra"

	"tocsin/httpapi/apitypes"
)

// logListing reads a log whose entries have sequence numbers, newest first.
type logListing[T any] struct {
	// fetch returns at most limit entries before a sequence number, or the newest ones if that is 0.
	fetch func(before uint64, limit int) ([]T, error)
	// seq returns 0 for an entry that is not replicated yet. Only the first page has those.
	seq func(*T) uint64
}

// listLimit returns the number of entries to list. A period is listed whole, unless --limit is given.
func listLimit(cmd *cobra.Command, limit int) (int, error) {
	if cmd.Flags().Changed("since") && !cmd.Flags().Changed("limit") {
		return math.MaxInt - 1, nil
	}
	return limit, checkLimit(limit)
}

// read returns at most limit entries. The notice says what is missing, and is empty if nothing is.
func (l logListing[T]) read(before uint64, limit int) (rows []T, notice string, _ error) {
	var pages [][]T // a long listing would be copied many times if it grew page by page
	count := 0
	for {
		size := min(apitypes.MaxLimit, limit+1-count) // one more shows whether the listing is cut
		page, err := l.fetch(before, size)
		if err != nil {
			return nil, "", err
		}
		pages = append(pages, page)
		count += len(page)
		if count > limit {
			rows = slices.Concat(pages...)[:limit]
			return rows, cutNotice(limit, l.seq(&rows[limit-1])), nil
		}
		if count == 0 {
			return []T{}, notice, nil // in JSON, nil is not a list
		}
		if len(page) < size {
			return slices.Concat(pages...), notice, nil
		}
		last := l.seq(&page[len(page)-1])
		if last == 0 {
			notice = fmt.Sprintf("Of the entries from without a quorum, only %d were read. "+
				"The others appear once the quorum is back, but old failed attempts may be lost.\n", size)
		}
		before = cmp.Or(last, math.MaxUint64)
	}
}

// cutNotice says that a log has more than the listed entries, the last of which has the number seq.
func cutNotice(listed int, seq uint64) string {
	hint := "to list a whole period, pass --since without --limit"
	if seq != 0 {
		hint += fmt.Sprintf("; to continue, pass --before %d", seq)
	}
	return fmt.Sprintf("The listing is cut after the newest %d.\nHint: %s\n", listed, hint)
}

// warnIfFull warns if a listing without pages has as many entries as the API returns.
func (con *console) warnIfFull(listed int) {
	if listed == apitypes.MaxLimit {
		fmt.Fprintf(con.stderr, "The listing has only the newest %d. There may be more.\n", listed)
	}
}
