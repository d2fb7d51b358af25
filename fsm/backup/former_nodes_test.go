package backup_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"tocsin/fsm/backup"
	"tocsin/fsm/command"
	"tocsin/fsm/fsmtest"
	"tocsin/fsm/model"
)

func TestNewClusterKeepsTheNamesOfMembers(t *testing.T) {
	log := fsmtest.NewLog(t)
	log.Bootstrap("c")
	for _, n := range []model.Node{{ID: "1", Name: "am-1"}, {ID: "2", Name: "am-2"}, {ID: "3"}} {
		log.MustApply(command.PutNode{Node: n})
	}
	log.MustApply(backup.RemoveNodes(log.Machine.View(), "1")...)
	cmds, _ := backup.ForNewCluster(log.Machine.View())
	log.MustApply(cmds...)
	want := []backup.FormerNode{{ID: "2", Name: "am-2"}, {ID: "1", Name: "am-1"}}
	if got := backup.FormerNodes(log.Machine.View()); !slices.Equal(got, want) {
		t.Errorf("FormerNodes() = %v, want %v", got, want)
	}
}

func TestFormerNodesAreLimited(t *testing.T) {
	for length, want := range map[int]int{5: 32, command.MaxNameBytes: 15} {
		log := fsmtest.NewLog(t)
		log.Bootstrap("c")
		for i := range 40 {
			id := model.NodeID(fmt.Sprint(i))
			log.MustApply(command.PutNode{Node: model.Node{ID: id, Name: strings.Repeat("n", length)}})
			log.MustApply(backup.RemoveNodes(log.Machine.View(), id)...)
		}
		if got := backup.FormerNodes(log.Machine.View()); len(got) != want || got[0].ID != "39" {
			t.Errorf("names of %d bytes: %d are kept, want the newest %d", length, len(got), want)
		}
	}
}
