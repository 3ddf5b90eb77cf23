"""Text from a user's files is shown as it is."""

import pytest

from standfastctl.cluster.roll.due import Due
from standfastctl.tasks.roll.screen import View


@pytest.mark.parametrize("text", ["row[price] -> row[amount]", 're.split("[/,]", row)', "a:id:b"])
def test_no_text_is_read_as_markup(text, capsys):
    view = View({})
    view.table([Due("kafka1", "script", "", "restart", "new", "old", (text,))])
    view.console.print(text)
    assert capsys.readouterr().out.count(text) == 2
