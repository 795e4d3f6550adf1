"""The workload `set` for Radicale: each element is a card in an address book."""

from adapter import Message, http, serve

BOOK = "/user/elements/"
LOGIN = "Authorization: Basic dXNlcjo="  # "user", without a password


def perform(request: Message) -> list[int] | None:
    if request["type"] == "read":
        lines = http("GET", BOOK, "", LOGIN).splitlines()
        return [int(line.removeprefix("UID:")) for line in lines if line.startswith("UID:")]

    element = request["element"]
    card = f"BEGIN:VCARD\r\nVERSION:3.0\r\nUID:{element}\r\nFN:{element}\r\nN:{element};;;;\r\nEND:VCARD\r\n"
    http("PUT", f"{BOOK}{element}.vcf", card, LOGIN, expect=(201,))
    return None


serve(perform)
