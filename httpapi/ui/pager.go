package ui

import "strconv"

// pager describes one page of a list: the entries numbered From to To, out of Total. Previous and
// Next are the URLs of the adjacent pages, or empty.
type pager struct {
	From, To, Total int
	Previous, Next  string
}

// paginate returns the entries on the page with the given number, which counts from 1. If there is
// no such page, as after the list has shrunk, it returns the nearest one.
func paginate[T any](all []T, number string, pageURL func(number string) string) ([]T, pager) {
	page, _ := strconv.Atoi(number) // invalid text selects the first page
	last := (len(all) + pageSize - 1) / pageSize
	page = max(1, min(page, last))
	p := pager{From: (page-1)*pageSize + 1, To: min(page*pageSize, len(all)), Total: len(all)}
	if page > 1 {
		p.Previous = pageURL(strconv.Itoa(page - 1))
	}
	if page < last {
		p.Next = pageURL(strconv.Itoa(page + 1))
	}
	return all[p.From-1 : p.To], p
}
