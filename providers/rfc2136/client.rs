//! The DNS client: TSIG-signed queries, updates and zone transfers, each on its own TCP connection.

use std::{
    collections::BTreeMap,
    fmt,
    hash::{BuildHasher as _, RandomState},
    io,
    net::SocketAddr,
    sync::{Mutex, PoisonError},
    time::{Duration, UNIX_EPOCH},
};

use hickory_proto::{
    ProtoError,
    op::{MessageType, Metadata, OpCode, ResponseCode},
    rr::rdata::tsig::TsigError,
};
use mcdns_dns::{OwnerName, RecordType};
use mcdns_publish::PublishError;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

use crate::{
    tsig::{self, Chain, Keys},
    wire::{Record, Response, Update},
};

/// The timeout for connecting, and for each message.
const TIMEOUT: Duration = Duration::from_secs(15);
/// The timeout of [`Client::zones_of`]. It is short, because routine changes wait for that lookup.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// The maximum size of a zone transfer in octets.
const MAX_TRANSFER: usize = 512 << 20;

pub(crate) struct Client {
    pub(crate) server: SocketAddr,
    key: OwnerName,
    keys: Keys,
    /// For each published apex, the zone on the server that contains it. mcdns may publish just a subdomain of a zone.
    zones: Mutex<BTreeMap<OwnerName, OwnerName>>,
}

struct Exchange {
    stream: TcpStream,
    chain: Chain,
    /// The number of octets received so far.
    received: usize,
}

impl Client {
    pub(crate) fn new(server: SocketAddr, key: OwnerName, keys: Keys) -> Self {
        Self { server, key, keys, zones: Mutex::default() }
    }

    /// The server's zone that contains `apex`, from the cache or else from [`Client::find_zone`].
    pub(crate) async fn zone(&self, apex: &OwnerName) -> Result<OwnerName, PublishError> {
        let known = self.zones.lock().unwrap_or_else(PoisonError::into_inner).get(apex).cloned();
        if let Some(zone) = known { Ok(zone) } else { self.find_zone(apex).await }
    }

    /// Queries which zone is authoritative for `apex`. A referral is an error, because records below it would be
    /// hidden.
    pub(crate) async fn find_zone(&self, apex: &OwnerName) -> Result<OwnerName, PublishError> {
        let mut name = apex.clone();
        loop {
            let response = self.query(&name, RecordType::SOA).await?;
            let has_soa = response.answers.iter().any(|record| record.kind == RecordType::SOA && record.owner == name);
            if response.is_authoritative() && has_soa {
                self.zones.lock().unwrap_or_else(PoisonError::into_inner).insert(apex.clone(), name.clone());
                return Ok(name);
            }
            let parent = name.parent().filter(|_| response.is_authoritative());
            name = parent.ok_or_else(|| self.error(apex, "the SOA query", &response))?;
        }
    }

    /// Returns the zone that is authoritative for each name, omitting names without a timely response. All queries
    /// share one connection (RFC 7766 section 6.2.1.1). They are for `_soa.NAME`, so that the server does not follow a
    /// CNAME at the name itself.
    pub(crate) async fn zones_of<'a>(&self, names: &'a [OwnerName]) -> Vec<(&'a OwnerName, OwnerName)> {
        let mut zones = Vec::new();
        let exchange = async {
            let (mut requests, mut chains) = (Vec::new(), Vec::new());
            for (id, name) in (0..).zip(names) {
                let below = name.child(b"_soa").unwrap_or_else(|_| name.clone());
                let (request, chain) =
                    self.request(id, OpCode::Query, &below, RecordType::SOA, &Update::default()).ok()?;
                requests.extend(request);
                chains.push((name, chain));
            }
            let mut stream = self.connect(&requests).await.ok()?;
            for _ in names {
                let message = read_message(&mut stream).await.ok()?;
                let response = Response::parse(&message).ok()?;
                let (name, chain) = chains.get_mut(usize::from(response.header.metadata.id))?;
                if response.is_authoritative()
                    && response.answers.is_empty()
                    && chain.verify(&message, &response, now()).is_ok()
                {
                    zones.extend(response.zone.map(|zone| (*name, zone)));
                }
            }
            Some(())
        };
        _ = tokio::time::timeout(PROBE_TIMEOUT, exchange).await;
        zones
    }

    pub(crate) async fn query(&self, name: &OwnerName, kind: RecordType) -> Result<Response, PublishError> {
        self.receive(&mut self.send(OpCode::Query, name, kind, &Update::default()).await?).await
    }

    pub(crate) async fn update(&self, apex: &OwnerName, update: &Update) -> Result<Response, PublishError> {
        let zone = self.zone(apex).await?;
        self.receive(&mut self.send(OpCode::Update, &zone, RecordType::SOA, update).await?).await
    }

    pub(crate) async fn is_signed(&self, apex: &OwnerName) -> Result<bool, PublishError> {
        let zone = self.zone(apex).await?;
        let response = self.query(&zone, RecordType::DNSKEY).await?;
        if !response.is_authoritative() {
            return Err(self.error(apex, "the DNSKEY query", &response));
        }
        Ok(response.answer(&zone, RecordType::DNSKEY).is_some())
    }

    /// Sends an update that has only prerequisites, and returns whether they hold. Unlike a query, this tests the
    /// stored records, unaffected by wildcards and delegations.
    pub(crate) async fn prerequisites_hold(
        &self,
        apex: &OwnerName,
        prerequisites: &Update,
    ) -> Result<bool, PublishError> {
        let response = self.update(apex, prerequisites).await?;
        if response.is_ok() || response.is_conflict() {
            Ok(response.is_ok())
        } else {
            Err(self.error(apex, "the update", &response))
        }
    }

    /// Transfers the zone, and returns the records at and below `apex`. Fails unless the transfer is complete and
    /// signed up to its end (RFC 5936 section 2.2).
    pub(crate) async fn transfer(&self, apex: &OwnerName) -> Result<Vec<Record>, PublishError> {
        let zone = self.find_zone(apex).await?;
        let mut exchange = self.send(OpCode::Query, &zone, RecordType::AXFR, &Update::default()).await?;
        let is_soa = |record: &Record| record.kind == RecordType::SOA && record.owner == zone;
        let mut records = Vec::new();
        while exchange.received < MAX_TRANSFER {
            let response = self.receive(&mut exchange).await?;
            if !response.is_ok() {
                return Err(self.error(apex, "the zone transfer", &response));
            }
            records.extend(
                response.answers.into_iter().filter(|record| is_soa(record) || record.owner.is_at_or_below(apex)),
            );
            if !records.first().is_some_and(is_soa) {
                return Err(self.invalid("the zone transfer does not begin with the SOA record"));
            }
            if let [first, .., last] = &records[..]
                && is_soa(last)
            {
                if first != last || response.signature.is_none() {
                    return Err(self.invalid("the zone transfer does not end with the same, signed SOA record"));
                }
                return Ok(records);
            }
        }
        Err(self.invalid("the zone transfer exceeds 512 MiB"))
    }

    /// Converts an unsuccessful response into an error. `request` describes the request for the message.
    pub(crate) fn error(&self, apex: &OwnerName, request: &str, response: &Response) -> PublishError {
        let message = |help: &str| format!("{self} answers {request} with {}; {help}", status(response));
        let denied = |help| PublishError::Denied { words: message(help) };
        match (response.tsig_error(), response.code()) {
            (Some(TsigError::BadTime), _) => denied("synchronise the clocks, which differ by over five minutes"),
            (Some(TsigError::BadSig), _) => denied("the server has another secret for that key"),
            (Some(_), _) => denied("check the key's name and algorithm, and that it may transfer and update the zone"),
            (None, ResponseCode::Refused | ResponseCode::NotImp) => {
                denied("check that it is the zone's primary, and lets the key query, transfer and update the zone")
            }
            (None, ResponseCode::NotAuth | ResponseCode::NotZone | ResponseCode::NXDomain | ResponseCode::NoError) => {
                let help = "check that it is the zone's primary, does not delegate the name, and admits the key";
                PublishError::NoZone { apex: apex.clone(), words: message(help) }
            }
            _ => PublishError::Unavailable { words: message("see the server's log") },
        }
    }

    async fn send(
        &self,
        op_code: OpCode,
        name: &OwnerName,
        kind: RecordType,
        sections: &Update,
    ) -> Result<Exchange, PublishError> {
        let id = u16::try_from(RandomState::new().hash_one(name) >> 48).unwrap_or_default();
        let (request, chain) = self.request(id, op_code, name, kind, sections)?;
        Ok(Exchange { stream: self.with_timeout(self.connect(&request)).await?, chain, received: 0 })
    }

    /// Encodes and signs a request.
    fn request(
        &self,
        id: u16,
        op_code: OpCode,
        name: &OwnerName,
        kind: RecordType,
        sections: &Update,
    ) -> Result<(Vec<u8>, Chain), PublishError> {
        let signer =
            tsig::signer(&self.keys, &self.key).map_err(|error| PublishError::Denied { words: error.to_string() })?;
        let refused = |error: ProtoError| PublishError::Refused { group: None, words: error.to_string() };
        let mut request =
            sections.encode(Metadata::new(id, MessageType::Query, op_code), name, kind).map_err(refused)?;
        let chain = Chain::sign(signer, &mut request, now()).map_err(refused)?;
        Ok((tsig::with_length(&request).map_err(refused)?, chain))
    }

    async fn connect(&self, request: &[u8]) -> io::Result<TcpStream> {
        let mut stream = TcpStream::connect(self.server).await?;
        stream.set_nodelay(true)?;
        stream.write_all(request).await?;
        Ok(stream)
    }

    async fn receive(&self, exchange: &mut Exchange) -> Result<Response, PublishError> {
        let message = self.with_timeout(read_message(&mut exchange.stream)).await?;
        exchange.received += message.len();
        let response = Response::parse(&message).map_err(|error| self.invalid(error))?;
        // Verify only responses that say something about the zone's content. A server cannot sign every error response
        // (RFC 8945 section 5.3.2).
        if response.is_ok() || response.is_conflict() {
            exchange.chain.verify(&message, &response, now()).map_err(|error| self.invalid(error))?;
        }
        if response.header.metadata.truncation {
            return Err(self.invalid("the response is truncated"));
        }
        Ok(response)
    }

    async fn with_timeout<T>(&self, work: impl Future<Output = io::Result<T>>) -> Result<T, PublishError> {
        let why = match tokio::time::timeout(TIMEOUT, work).await {
            Ok(Ok(value)) => return Ok(value),
            Ok(Err(error)) if error.kind() == io::ErrorKind::UnexpectedEof => {
                "the connection closed before the response was complete".to_owned()
            }
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("no response within {} s", TIMEOUT.as_secs()),
        };
        Err(PublishError::Unavailable { words: format!("{} over TCP: {why}", self.server) })
    }

    fn invalid(&self, why: impl fmt::Display) -> PublishError {
        PublishError::Garbage { words: format!("{self}: {why}") }
    }
}

impl fmt::Display for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (key {})", self.server, self.key)
    }
}

async fn read_message(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut message = vec![0; stream.read_u16().await?.into()];
    stream.read_exact(&mut message).await?;
    Ok(message)
}

/// The mnemonic that server logs and nsupdate show.
pub(crate) fn status(response: &Response) -> String {
    response.tsig_error().map_or_else(|| format!("{:?}", response.code()), |error| format!("{error:?}")).to_uppercase()
}

fn now() -> u64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_secs()
}
