This zone has dynamic records.
