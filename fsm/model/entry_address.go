package model

// addressDatum is the key under which Data holds the result of Entry.Address.
const addressDatum = "tocsin.address"

// Address returns a fingerprint of the settings that chose the last notification's recipient, or "" if there is none.
func (e *Entry) Address() string {
	if i, found := e.Data.search(addressDatum); found {
		return e.Data[i].Str
	}
	return ""
}

// WithAddress returns a copy of d that records the result of [Entry.Address]. It returns d if the copy would
// exceed MaxDataBytes.
func (d Data) WithAddress(fingerprint string) Data {
	return d.with(Datum{Key: addressDatum, Kind: DatumStr, Str: fingerprint})
}
