"""Usage: signatures.py PORT "NAME TYPE"...

Verifies every signature in the responses of a server on the loopback address, and prints the RRsets without one.
"""

import functools
import sys

import dns.dnssec
import dns.edns
import dns.flags
import dns.message
import dns.query
import dns.rdatatype

PORT = int(sys.argv[1])
SUBNET = dns.edns.ECSOption("203.0.113.0", 24)
COOKIE = dns.edns.GenericOption(dns.edns.COOKIE, b"12345678")


def ask(name, rdtype, options=()):
    query = dns.message.make_query(name, rdtype)
    query.use_edns(ednsflags=dns.flags.DO, payload=1232, options=list(options))
    return dns.query.udp_with_fallback(query, "127.0.0.1", timeout=10, port=PORT)[0]


@functools.cache
def keys(apex):
    return next(rrset for rrset in ask(apex, "DNSKEY").answer if rrset.rdtype == dns.rdatatype.DNSKEY)


def unsigned(section):
    for rrset in section:
        if rrset.rdtype == dns.rdatatype.RRSIG:
            continue
        signatures = [one for other in section if (other.name, other.covers) == (rrset.name, rrset.rdtype) for one in other]
        for signature in signatures:
            dns.dnssec.validate_rrsig(rrset, signature, {signature.signer: keys(signature.signer)})
        if not signatures:
            yield f"{rrset.name.canonicalize()} {dns.rdatatype.to_text(rrset.rdtype)}"


found = set()
for text in sys.argv[2:]:
    name, rdtype = text.split()[:2]
    # The server has a separate path for each of these option lists.
    for spelling, options in [(name, []), (name.upper(), []), (name, [SUBNET]), (name.title(), [SUBNET, COOKIE])]:
        response = ask(spelling, rdtype, options)
        try:
            found.update(unsigned(response.answer), unsigned(response.authority))
        except dns.dnssec.ValidationFailure as error:
            sys.exit(f"{error}\n{response}")
print("\n".join(sorted(found)))
