package cli

import (
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
)

// printBackupSilences lists the silences of a backup whose time is not over, in the format of `silence
// query`. If there are IDs or ID prefixes, it lists only those silences.
func (con *console) printBackupSilences(src *backupSource, ids []string) error {
	list, now := []client.Silence{}, model.MillisOf(con.now())
	for _, s := range src.contents.Silences {
		if !s.IsOver(now) {
			list = append(list, apitypes.NewSilence(s, now))
		}
	}
	if len(ids) > 0 {
		var err error
		if list, err = findSilences(list, ids, "`tocsin snapshot inspect FILE --silences`"); err != nil {
			return err
		}
	}
	return con.printTruncated(list, func(t *table) { con.writeSilenceRows(t, list) })
}
