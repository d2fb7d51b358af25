package config_test

import (
	"testing"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// The month in which daylight saving time begins is an hour shorter. Alertmanager 0.34 mistook that
// for a day less.
func TestLastDayOfMonthWithDaylightSaving(t *testing.T) {
	c, err := config.Load(&model.ConfigVersion{YAML: []byte(`route: {receiver: a}
receivers: [{name: a}]
time_intervals: [{name: last, time_intervals: [{days_of_month: ['-1'], location: Europe/Berlin}]}]
`)}, config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for day, want := range map[int]bool{30: false, 31: true} {
		if got, _, err := c.Intervals.Mutes([]string{"last"}, time.Date(2027, time.March, day, 12, 0, 0, 0, time.UTC)); err != nil || got != want {
			t.Errorf("Mutes(March %d) = %v, %v; want %v", day, got, err, want)
		}
	}
}
